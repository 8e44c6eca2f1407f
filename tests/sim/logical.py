"""Runs in which the cluster has a subscription and a logical slot's consumer, both with default options.

Neither may ever continue with a gap or with a change that the cluster has lost (C1, C2, C4). After a story in
which nothing acknowledged can be lost, both must also continue (C1, C3).
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from failover_agent.core.model import ServerState
from failover_agent.core.replication.consumers import HOLD_S
from failover_agent.core.replication.slots import Slot, Subscription
from tests.sim.backlogs import roles
from tests.sim.faults import Faults
from tests.sim.health import is_healthy, primary_of, until_healthy
from tests.sim.history import PauseOrdered
from tests.sim.logical_postgres import SLOT, Catalog, LogicalPostgres, Position, of
from tests.sim.network import CLIENTS
from tests.support.requests import give

if TYPE_CHECKING:
    from tests.sim.host import Host
    from tests.sim.world import World

STEP_S = 0.1
SYNC_EVERY_S = 0.53  # in step with the consumer, it would always find the slot ahead of its WAL
PROTECTED_S = 12.0  # several passes over the slots, on the primary and then on the standbys
LONG_S = 600.0  # a fault that only healing ends


class Subscriber:
    """The subscription's apply worker, on whichever server writes, and its publisher."""

    def __init__(self, world: World) -> None:
        self._world = world
        self.confirmed: dict[int, Position] = {}  # the last on each line; the publisher sends none again
        self._waiting: dict[str, tuple[tuple[int, int], Position]] = {}  # each host's worker, and its commit
        self.is_quiet = False

    def step(self) -> None:
        for host in self._world.in_service():
            pg = of(host)
            row = pg.subscription()
            if row and row.enabled and host.talks() and pg.writes() and not pg.orphans:
                self._apply(host.name, pg, waits=row.synchronous_commit == "on")

    def _apply(self, name: str, pg: LogicalPostgres, *, waits: bool) -> None:
        worker, commit = self._waiting.pop(name, (None, None))
        if commit is not None and worker == (pg.process, pg.worker):
            if waits and not pg.is_acknowledged(commit):
                self._waiting[name] = ((pg.process, pg.worker), commit)
                return
            self.confirmed[commit.line] = commit
        if not self.is_quiet:
            self._waiting[name] = ((pg.process, pg.worker), pg.write())


class Consumer:
    """Reads the slot through the gate. If the slot is gone, it stops for good."""

    def __init__(self, world: World) -> None:
        self._world = world
        self.received: dict[int, Position] = {}  # the last on each line

    def step(self) -> None:
        host = primary_of(self._world)
        if host is None or not host.talks() or not host.postgres.writes():
            return

        pg = of(host)
        if pg.logical is not None and pg.wal is not None and (lsn := pg.decodable()) > pg.logical.confirmed:
            line = pg.wal.line_at(lsn).number
            self.received[line] = max(Position(line, lsn), self.received.get(line, Position(line, 0)))
            pg.logical = replace(pg.logical, confirmed=lsn)


class LogicalReplication:
    """One story on a healthy cluster."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._dice = world.dice_for("logical replication")
        self.faults = Faults(world, world.dice_for("faults"))
        self._subscriber = Subscriber(world)
        self._consumer = Consumer(world)
        self._is_sync = world.mode != "async"

        primary, self._standbys = roles(world)
        assert primary is not None, "the cluster is healthy"
        self._primary = primary

    def run(self) -> None:
        stories = (self._at_once, self._behind, self._cut_off, self._switchover, self._one_has_the_slot)
        story = self._dice.choice((*stories, self._rejoined, self._rewound, self._forced, self._any_faults))
        self._world.trace("", "story", {"what": f"logical replication: {story.__name__.lstrip('_')}"})
        self._begin()
        keeps_subscription, keeps_slot = story()

        self._world.run(2.5 * self._world.slowest.ttl_s)
        self.faults.heal()
        until_healthy(self._world, 70 + 6 * self._world.slowest.ttl_s)
        self._world.run(PROTECTED_S)
        if is_healthy(self._world) and (primary := primary_of(self._world)):
            self._check_subscription(primary, must_continue=keeps_subscription)
            self._check_slot(primary, must_continue=keeps_slot)

    def _begin(self) -> None:
        catalog = Catalog()
        for host in self._world.hosts.values():
            of(host).catalog = catalog

        pg = of(self._primary)
        created = pg.write()
        catalog.rows.append((created, Subscription(1, "feed", "shop", True, "off")))
        pg.logical = Slot(SLOT, created.lsn, logical=True, confirmed=created.lsn)
        self._every(STEP_S, self._subscriber.step)
        self._every(STEP_S, self._consumer.step)
        self._every(SYNC_EVERY_S, self._synchronize_slots)

    def _every(self, seconds: float, step: Callable[[], None]) -> None:
        step()
        self._world.scheduler.after(seconds, partial(self._every, seconds, step))

    def _synchronize_slots(self) -> None:
        for host in self._world.in_service():
            if host.talks() and host.postgres.state is ServerState.STANDBY:
                of(host).synchronize_slot()

    # The stories. Each returns whether the subscription and the slot must continue.

    def _at_once(self) -> tuple[bool, bool]:
        """The primary fails before its agent may have seen either."""
        self._world.run(self._dice.uniform(0.3, 1.5))
        self._stall(self._dice.uniform(0.3, 1.0))
        self._fail(self._primary)
        return False, False

    def _behind(self) -> tuple[bool, bool]:
        self._world.run(PROTECTED_S)
        self._stall(self._dice.uniform(0.3, 2.0))
        self._fail(self._primary)
        return self._is_sync, True

    def _cut_off(self) -> tuple[bool, bool]:
        """The standbys are down for long enough that the primary's agent acts on it."""
        self._world.run(PROTECTED_S)
        seconds = self._dice.choice((8.0, 8.0, HOLD_S + 12))
        self._lose_standbys(seconds)
        if self._is_sync or seconds < HOLD_S:
            self._fail(self._primary)
        else:  # consumers have stopped waiting, and one of the standbys takes over
            self.faults.strike_by_name("power-loss", self._primary, LONG_S)
            self._world.run(45, lambda: primary_of(self._world) not in (None, self._primary))
        return False, False

    def _switchover(self) -> tuple[bool, bool]:
        self._world.run(PROTECTED_S)
        self.faults.strike_by_name("switchover", self._primary, 1.0)
        return True, True

    def _one_has_the_slot(self) -> tuple[bool, bool]:
        """No client writes, so all standbys have the same WAL."""
        for host in self._dice.sample(self._standbys, len(self._standbys) - 1):
            of(host).sync_fails = True
        self._world.run(PROTECTED_S)

        self._subscriber.is_quiet = True
        self.faults.strike_for(LONG_S, "quiet", self._primary, self._cut_clients)
        self._world.run(3.0)
        self._fail(self._primary)
        return self._is_sync, len(self._standbys) <= 2  # a spare standby may not take over

    def _rejoined(self) -> tuple[bool, bool]:
        """The standbys return to a primary that was alone, and it fails just as it waits for them again."""
        self._world.run(PROTECTED_S)
        self._lose_standbys(3 * self._world.slowest.ttl_s + self._world.leave_after_s)
        self._world.run(30, lambda: (item := self._world.item()) is not None and item.sync.k > 0)
        self._stall(0.3)
        self._fail(primary_of(self._world) or self._primary)
        return False, False

    def _rewound(self) -> tuple[bool, bool]:
        """The standbys return without the slot, and the primary fails as soon as one of them is a member."""
        self._world.run(PROTECTED_S)
        self._lose_standbys(3 * self._world.slowest.ttl_s + self._world.leave_after_s)

        def is_member() -> bool:
            return (item := self._world.item()) is not None and item.sync.k > 0

        if is_member():  # the mode is strict, or Pacemaker has restarted them
            return False, False
        for host in self._standbys:
            of(host).logical = None
            of(host).sync_fails = True

        self._world.run(30, lambda: is_member() or bool(of(self._primary).senders))
        self._world.run(self._dice.uniform(1.0, 4.0), is_member)
        for host in self._standbys:
            of(host).sync_fails = is_member()

        self._world.run(30, is_member)
        self._fail(self._primary)
        self._world.run(2.5 * self._world.slowest.ttl_s)
        for host in self._standbys:
            of(host).sync_fails = False
        return False, self._world.mode == "quorum"

    def _forced(self) -> tuple[bool, bool]:
        self._world.run(PROTECTED_S)
        self._lose_standbys(3 * self._world.slowest.ttl_s + self._world.leave_after_s)
        self.faults.strike_by_name("power-loss", primary_of(self._world) or self._primary, LONG_S)
        self._world.run(1.5 * self._world.slowest.ttl_s)

        life = self._dice.choice(self._standbys).life
        if life is not None and life.alive and life.agent is not None:
            self._world.history.pauses_ordered.append(
                PauseOrdered(self._world.scheduler.now, life.host.name, pause=False)
            )
            order = partial(give, life.agent, "failover", to=life.host.name, accept_loss=True)
            life.spawn("request", lambda: life.run_thread(order))
        return False, False

    def _any_faults(self) -> tuple[bool, bool]:
        self._world.run(self._dice.uniform(0, PROTECTED_S))
        self.faults.unleash(20.0)
        self._world.run(20.0)
        return False, False

    def _cut_clients(self, host: Host, _: float) -> Callable[[], None]:
        return self.faults.links([(CLIENTS, host.name)])

    def _stall(self, seconds: float) -> None:
        """Let the standbys stay connected, but receive nothing."""
        for host in self._standbys:
            self.faults.strike_by_name("lags", host, seconds + 0.05)
        self._world.run(seconds)

    def _lose_standbys(self, seconds: float) -> None:
        for host in self._standbys:
            self.faults.strike_by_name("power-loss", host, seconds + 0.05)
        self._world.run(seconds)

    def _fail(self, host: Host) -> None:
        self.faults.strike_by_name(self._dice.choice(("power-loss", "postmaster-dies")), host, LONG_S)

    def _check_subscription(self, primary: Host, *, must_continue: bool) -> None:
        pg = of(primary)
        row = pg.subscription()
        continues = row is not None and row.enabled
        skipped = [at for at in self._subscriber.confirmed.values() if not pg.has(at)]
        if continues and skipped:
            self._world.mistake(primary, "C1", f"the subscription continues without {skipped}")
        if must_continue and not continues:
            self._world.mistake(primary, "C1", "the subscription was disabled, although it could have waited")

    def _check_slot(self, primary: Host, *, must_continue: bool) -> None:
        pg = of(primary)
        phantoms = [at for at in self._consumer.received.values() if not pg.has(at)]
        if pg.logical is not None and phantoms:
            self._world.mistake(primary, "C2", f"the consumer continues with the lost {phantoms}")
        if must_continue and pg.logical is None:
            self._world.mistake(primary, "C3", "the slot is lost, although a standby could have had it")

        for host in self._world.in_service():
            slot = of(host).logical
            if host is not primary and slot is not None and not slot.synced:
                self._world.mistake(host, "C4", "it still has the slot of its time as the primary")
