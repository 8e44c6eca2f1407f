"""Backups in memory: a moment of a data directory, kept by its name, and how a node is put back to it."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from failover_agent.core.backup.restoring import Restoring
from failover_agent.core.model import ServerState
from failover_agent.core.replication.delayed_standby import Replayed
from failover_agent.errors import AgentError
from failover_agent.ports import Progress
from tests.support.memory_postgres import Disk

if TYPE_CHECKING:
    from tests.support.world import World


# Kill points, in the order in which a way back comes by.
BY_A_BACKUP = (
    "left-before-stop",
    "stopped-before-restore",
    "restored-before-replay",
    "replayed-before-ready",
    "ready-before-release",
)
BY_A_DELAYED_STANDBY = ("late-ready-before-stop", "stopped-before-handing", "handed-before-release")
WHEN_IT_SERVES = (
    "claimed-before-bind",
    "intended-before-promote",
    "promoted-before-publish",
    "carried-before-done",
    "published-before-open",
)
# Only a person's order leads to them; test_restoring.py and test_restoring_late.py die there.
IN_A_RESTORE = {*BY_A_BACKUP, *BY_A_DELAYED_STANDBY, "failed-before-undo", "abandoned-before-removal"}
IN_A_RESTORE |= {"carried-before-done", "managed-before-resume"}


@dataclass
class MemoryInPlaceRestore:
    """Implements `ports.InPlaceRestore`."""

    name: str
    world: World
    moments: dict[str, Disk]  # all nodes share them, as they share the bucket
    refuses: AgentError | None = None  # to take the last WAL
    lacks: AgentError | None = None  # WAL that replay needs
    unsent: int = 0  # bytes of the last WAL that reach no standby
    replayed_until: float = 0.0  # of a node that replays late

    def archive_all(self, timeout_s: float) -> tuple[str, int]:  # noqa: ARG002  # the port's
        if self.refuses is not None:
            raise self.refuses
        postgres = self.world.postgres(self.name)
        assert postgres.is_primary(), "only a primary archives"
        assert not self.world.nodes[self.name].gate.is_open(), "clients go on writing"
        self.moments["left"] = replace(postgres.disk)
        return "left", postgres.disk.end + self.unsent

    def restore(self, order: Restoring, named: int, progress: Progress) -> None:  # noqa: ARG002  # likewise
        postgres = self.world.postgres(self.name)
        assert postgres.state is ServerState.STOPPED, "its files are written by PostgreSQL, too"
        if order.by:
            assert order.by == self.name, "its own data is of an earlier moment"
            return
        postgres.starts.append("restore")
        self.world.carried.pop(self.name, None)
        postgres.disk = replace(self.moments[order.until], end=0, half_restored=True)
        progress("restore 50 %")
        postgres.disk.half_restored = False

    def current_roles(self) -> Mapping[str, object]:
        assert not self.world.nodes[self.name].gate.is_open(), "clients may change them"
        return {"roles": f"of {self.name}"}

    def reapply_roles(
        self,
        before: Mapping[str, object],
        with_roles: bool,
        save: Callable[[Sequence[str]], None],
        progress: Progress,
    ) -> None:
        assert self.world.postgres(self.name).is_primary(), "a standby cannot write"
        assert not self.world.nodes[self.name].gate.is_open(), "replaced passwords were admitted"
        progress("roles: reading")
        save(
            []
            if self.world.carried.get(self.name) == before.get("roles")
            else [f"roles {before.get('roles')}"]
        )
        self.world.carried[self.name] = before.get("roles") if with_roles else None

    def replayed(self) -> Replayed:
        return Replayed(self.replayed_until, 0)

    def discard_abandoned(self, upstream: str, *, half_restored: bool) -> None:  # noqa: ARG002  # likewise
        if half_restored:
            self.world.postgres(self.name).starts.append("discard")

    def replay(self, order: Restoring, progress: Progress) -> None:
        postgres = self.world.postgres(self.name)
        if postgres.state is ServerState.STOPPED:
            postgres.start_standby("")
        progress("restore: replayed up to the backup")
        if self.lacks is not None:
            raise self.lacks
        postgres.disk = replace(self.moments[order.until])
