"""An endpoint for readers beside the writer's, in a part of the seeds; the rest run as without it."""

from __future__ import annotations

from typing import TYPE_CHECKING

from failover_agent.core.model import Endpoint
from tests.sim.history import ReadersMoved
from tests.sim.host import Host
from tests.sim.seeds import FIRST_DISCARDING_SEED

if TYPE_CHECKING:
    from tests.sim.world import World

SHARE = 0.2
HEARSAY_S = 10.0  # what a node said of itself may be so old when a slow agent acts on it
READER = Endpoint("reader", "172.16.52.2", 5432, "reader")


def routes_of(world: World, tables: tuple[str, ...]) -> ReaderRoutes | None:
    has_readers = (
        world.seed >= FIRST_DISCARDING_SEED or world.dice_for("endpoint of readers").random() < SHARE
    )
    return ReaderRoutes(world, tables) if has_readers else None


class ReaderRoutes:
    """Its route tables. The tables of the cluster's subnets, so of the same names as the writer's."""

    def __init__(self, world: World, tables: tuple[str, ...]) -> None:
        self._world = world
        self.tables = dict.fromkeys(tables, "")

    def sends(self, by: Host, table: str, interface: str) -> None:
        """R1: nobody is led to a node that has not bound the address."""
        target = self._world.hosts[interface.removeprefix("eni-")]
        self._world.history.reader_moves.append(ReadersMoved(self._world.scheduler.now, by.name, target.name))
        if not target.addresses.had_within(HEARSAY_S, READER.vip):
            self._world.mistake(
                by, "R1", f"it leads readers in {table} to {target.name}, which has no address"
            )

    def lands(self, host: Host, table: str, interface: str) -> None:
        self.tables[table] = interface
        self._world.trace(host.name, "reader-route", {"table": table, "to": interface})

    def lead_to_who_serves(self) -> bool:
        """No table leads to a node that is gone, or does not have the address."""
        hosts = {f"eni-{host.name}": host for host in self._world.in_service()}
        led = [hosts.get(interface) for interface in self.tables.values()]
        return all(host is not None and host.up and READER.vip in host.addresses.here for host in led)
