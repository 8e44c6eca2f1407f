"""Runs in which some node has commits that the next primary lacks, while readers could connect to it."""

from __future__ import annotations

from typing import TYPE_CHECKING

from failover_agent.core.facts.peers import CONNECT_S
from failover_agent.core.model import ServerState
from failover_agent.runtime.jobs import REST_S
from tests.sim.backlogs import roles
from tests.sim.faults import Faults
from tests.sim.health import primary_of
from tests.sim.history import RewindDue, SickPrimary
from tests.sim.host import Host

if TYPE_CHECKING:
    from tests.sim.world import World

UNTIL_HEALED_S = 1e6
TAKEOVER_S = 90.0  # with fencing
ROUNDS_TO_REWIND = 4  # to read the lease, to judge its own last promotion, and to decide


class Discarding:
    """One story on a healthy cluster of three nodes."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._dice = world.dice_for("discarded commits")
        self.faults = Faults(world, world.dice_for("faults"))
        self._ttl_s = world.timings.ttl_s

        primary, standbys = roles(world)
        assert primary is not None, "the cluster is healthy"
        self._primary = primary
        self._ahead, self._behind = self._dice.sample(standbys, 2)

    def run(self) -> None:
        synchronous = (
            self._revoked,
            self._unread_at_a_crash,
            self._restarted_in_place,
            self._not_back_in_the_set,
        )
        asynchronous = (self._ahead_of_the_successor, self._still_fed)
        story = self._dice.choice(asynchronous if self._world.mode == "async" else synchronous)
        self._world.trace("", "story", {"what": f"discarded commits: {story.__name__.lstrip('_')}"})
        self._world.run(2 * self._ttl_s)  # no agent is newly started
        story()

    def _revoked(self) -> None:
        """The old primary starts as a standby before it has a successor, and so runs when one serves."""
        standbys = (self._ahead.name, self._behind.name)
        links = [link for name in standbys for link in _both_ways(name, self._primary.name)]
        mend = self.faults.once(self.faults.links(links))
        began_at = self._world.scheduler.now
        self._world.run(TAKEOVER_S, lambda: self._primary.postgres.stopping)
        sick = SickPrimary(self._primary.name, began_at, self._world.scheduler.now)
        self._world.history.sick_primaries.append(sick)

        self._world.run(TAKEOVER_S, self._has_a_successor)
        mend()
        self._expect_a_rewind(self._primary)

    def _ahead_of_the_successor(self) -> None:
        """The standby with the most WAL is cut off during the election, and may not replay all of it."""
        self.faults.strike_by_name("lags", self._behind, 1.0)
        self._world.run(0.6)
        if self._dice.random() < 0.7:
            self.faults.strike_by_name("replay-blocked", self._ahead, UNTIL_HEALED_S)
        self._world.run(0.3)

        self.faults.strike_by_name("power-loss", self._primary, UNTIL_HEALED_S)
        mend = self.faults.once(self.faults.links(_both_ways(self._ahead.name, self._behind.name)))
        reach_the_store = self.faults.store_away(self._ahead, 0.0)
        self._world.run(3 * self._ttl_s, self._has_a_successor)

        mend()
        reach_the_store()
        self._expect_a_rewind(self._ahead)

    def _still_fed(self) -> None:
        """A standby is told to follow the successor, but its receiver goes on with the old primary's WAL."""
        receiver = self._world.receivers[self._ahead.name]
        receiver.is_suspended = True
        self._world.run(0.3)
        self.faults.strike_by_name("lags", self._behind, UNTIL_HEALED_S)
        self.faults.strike_by_name("replay-blocked", self._ahead, UNTIL_HEALED_S)
        self._world.run(0.6)

        self.faults.strike_by_name("power-loss", self._primary, UNTIL_HEALED_S)
        self._world.run(TAKEOVER_S, lambda: self._ahead.postgres.upstream == self._behind.name)
        self._world.run(2 * self._world.timings.poll_s + self._world.timings.beat_s)
        self._ahead.postgres.replay_blocked = False
        receiver.is_suspended = False
        self._world.run(self._ttl_s)

    def _unread_at_a_crash(self) -> None:
        """A standby reports less WAL than the other, but has more in its socket."""
        receiver = self._world.receivers[self._ahead.name]
        receiver.is_suspended = True
        self._world.run(0.3)
        self.faults.strike_by_name("lags", self._behind, 0.6)
        self._world.run(0.6)

        self.faults.strike_by_name("postmaster-dies", self._primary, 0.0)
        self.faults.strike_by_name("store-away", self._ahead, self._ttl_s)
        self._world.run(self._dice.uniform(0.2, 1.5))
        receiver.is_suspended = False
        self._world.run(2 * self._ttl_s)

    def _restarted_in_place(self) -> None:
        """The primary recovers commits that were waiting for a standby, and is lost before one has them."""
        primary = self._primary
        self._world.network.blocks_replication.add(primary.name)
        self._world.run(0.5)
        self.faults.strike_by_name("agent-killed", self._ahead, 0.0)  # so that no successor is certain
        self.faults.strike_by_name("postmaster-dies", primary, 0.0)
        self._world.run(self._ttl_s, lambda: bool(primary.postgres.recovered) and primary.gate_lets_pass())
        self._world.run(0.3)

        self.faults.strike_by_name("power-loss", primary, UNTIL_HEALED_S)
        self._world.network.blocks_replication.discard(primary.name)
        self._world.run(3 * self._ttl_s)

    def _not_back_in_the_set(self) -> None:
        """A standby streams again, but the primary is lost before the sync set has taken it back."""
        mend = self.faults.once(self.faults.links(_both_ways(self._ahead.name, self._primary.name)))
        self._world.run(TAKEOVER_S, lambda: not self._is_in_the_set(self._ahead))
        self._world.run(self._ttl_s)
        self.faults.strike_by_name("store-away", self._primary, UNTIL_HEALED_S)
        self.faults.strike_by_name("lags", self._behind, 2.5)
        mend()
        self._world.run(2.4)

        self.faults.strike_by_name("power-loss", self._primary, UNTIL_HEALED_S)
        self._world.run(4 * self._ttl_s)

    def _is_in_the_set(self, host: Host) -> bool:
        item = self._world.item()
        return item is not None and host.name in item.sync.members

    def _has_a_successor(self) -> bool:
        return any(self._world.may_write(host.name) for host in (self._ahead, self._behind))

    def _expect_a_rewind(self, host: Host) -> None:
        """Record whether the node stops for a rewind in time, if it runs with WAL that the primary lacks."""
        world = self._world
        pg = host.postgres
        successor = primary_of(world)
        if successor is None or successor.postgres.wal is None or pg.wal is None:
            return
        has_diverged = pg.wal.shares_until(successor.postgres.wal) < pg.wal.flushed
        if not has_diverged or pg.state is not ServerState.STANDBY:
            return

        timings = world.timings
        within_s = timings.request_timeout_s + timings.ask_s + ROUNDS_TO_REWIND * timings.poll_s
        if pg.wal.replayed < pg.wal.flushed:
            within_s += CONNECT_S
        agent = host.life.agent if host.life else None
        process = pg.process

        has_decided = world.run(within_s, lambda: agent is not None and agent.loop.rule == "rewind")
        permit_s = 2 * (REST_S + timings.beat_s)
        has_begun = has_decided and world.run(permit_s, lambda: pg.stopping or pg.process != process)
        world.history.rewinds_due.append(RewindDue(world.scheduler.now, host.name, within_s, has_begun))


def _both_ways(one: str, other: str) -> list[tuple[str, str]]:
    return [(one, other), (other, one)]
