"""One seed of a pair: it is attached, meets faults and orders, heals, and then meets one thing at a time."""

from __future__ import annotations

import random
from collections.abc import Callable
from dataclasses import replace

from failover_agent.core.model import ServerState
from failover_agent.core.regions.partner import READ_S, SLOT_OWNER
from failover_agent.core.regions.problems import problems
from failover_agent.core.regions.terms import PERMISSION_S
from failover_agent.core.replication.slots import slot_name
from failover_agent.errors import AgentError, DetachIncomplete, PartnerDetached
from tests.sim.health import at_end, is_healthy, lend_a_hand, primary_of, until_settled
from tests.sim.history import Phase
from tests.sim.host import Host
from tests.sim.life import VIP
from tests.sim.regions.cluster import Cluster
from tests.sim.regions.faults import RegionFaults
from tests.sim.regions.history import Order, Quiet
from tests.sim.regions.long_cut import LongCut
from tests.sim.regions.operators import order, take_over
from tests.sim.regions.outages import Outages
from tests.sim.regions.pair import Pair
from tests.sim.regions.postgres import postgres_of
from tests.sim.regions.stories import Stories

FIRST_SEED = 3_000_000
ANY_COMMAND_SEED = 3_500_000  # from here on, the operator uses every command, and the flags of RARER
HEALS_S = 100.0  # and 6 ttl: a takeover's wait, and one rewind after another
AGAIN_S = 2.0  # between two of the operator's attempts
DETACH_S = 55.0  # twice a takeover's wait, and a promotion


def phases(pair: Pair) -> None:
    dice = pair.dice_for("faults")
    is_early = dice.random() < 0.1  # the faults meet the attach and the first clones
    if not is_early and not heals(pair):
        return
    if not is_early and pair.seed >= ANY_COMMAND_SEED and (own := pair.dice_for("weakened")).random() < 0.15:
        _switchover_to_a_weakened_cluster(pair, own)
        if not heals(pair):
            return
    for _ in range(1 if dice.random() < 0.75 else 2):
        _under_faults(pair, dice)
        if not heals(pair) or not all(map(_is_paired, pair.clusters)):
            return
    quiet = dice.choice((None, None, _switchover, _switchover, _one_is_lost, _takeover, _detach))
    if quiet is not None:
        quiet(pair, dice)


def _under_faults(pair: Pair, dice: random.Random) -> None:
    faults = RegionFaults(pair, dice)
    stories = Outages if pair.seed >= ANY_COMMAND_SEED else Stories
    if pair.has_archives and dice.random() < 0.75:
        seconds = LongCut(pair, dice, faults).begin()
    else:
        seconds = stories(pair, dice, faults).begin()
    if dice.random() < 0.4:
        faults.unleash(seconds)
    for cluster in pair.clusters:
        if dice.random() < 0.25:
            faults.local[cluster.name].unleash(seconds)
    operator = _Operator(pair)
    _phase(pair, "safety", lambda: until_settled(pair.clusters[0], seconds, operator.attaches))
    faults.heal()


def _phase(pair: Pair, name: str, run: Callable[[], object]) -> bool:
    begin = pair.scheduler.now
    run()
    now, whole = pair.scheduler.now, is_whole(pair)
    for cluster in pair.clusters:
        cluster.history.phases.append(Phase(name, begin, now))
        cluster.history.ends.append(replace(at_end(cluster, name, now - begin), whole=whole))
    return whole


def heals(pair: Pair) -> bool:
    bound_s = HEALS_S + 6 * max(cluster.slowest.ttl_s for cluster in pair.clusters)
    operator = _Operator(pair)
    return _phase(pair, "liveness", lambda: until_settled(pair.clusters[0], bound_s, operator.looks))


class _Operator:
    """Does what the manual asks of a person: `attach`, and `detach` or `takeover` where no writer is left."""

    def __init__(self, pair: Pair) -> None:
        self._pair, self._dice = pair, pair.dice_for(f"operator {pair.scheduler.now}")
        self._next_at = 0.0

    def _order(self, cluster: Cluster, step: str, **words: object) -> None:
        if self._pair.scheduler.now >= self._next_at:
            self._next_at = self._pair.scheduler.now + AGAIN_S
            order(cluster, self._dice, step, **words)

    def _awaits_detach(self, cluster: Cluster) -> bool:
        """True while the command may still run. Another would begin a later term, and its wait again."""
        orders = (o for o in self._pair.history.orders if o.cluster == cluster.name and o.says_gone)
        return any(self._pair.scheduler.now < min(o.end, o.begin + DETACH_S) for o in orders)

    def attaches(self) -> bool:
        first = self._pair.clusters[0]
        if (item := first.item()) is not None and item.pairing is None:
            self._order(first, "attach")
        return False

    def looks(self) -> bool:
        self.attaches()
        for cluster in self._pair.clusters:
            lend_a_hand(cluster)
            if (item := cluster.item()) and item.follows and not _is_paired(cluster.partner):
                self._order(cluster, "detach", independent_copy=True)
            elif _reports(cluster, DetachIncomplete):
                if not self._awaits_detach(cluster):
                    self._order(cluster, "detach", partner_is_gone=True)
            elif (
                item
                and item.pairing
                and item.pairing.state == "standby"
                and _has_lost_its_data(cluster.partner)
            ):
                self._order(cluster, "takeover", accept_loss=True)
        return is_whole(self._pair)


# Health


def _is_paired(cluster: Cluster) -> bool:
    return (item := cluster.item()) is not None and item.is_paired


def _reports(cluster: Cluster, problem: type[AgentError]) -> bool:
    """True if `failoverctl status` shows this problem of the pair. The operator knows no more than that."""
    agents = (host.life.agent for host in cluster.in_service() if host.life and host.life.alive)
    seen = (agent.loop.seen for agent in agents if agent and agent.loop.seen)
    return any(isinstance(found, problem) for snapshot in seen for found in problems(snapshot))


def _is_empty(cluster: Cluster) -> bool:
    return all(host.postgres.wal is None for host in cluster.hosts.values())


def _has_lost_its_data(cluster: Cluster) -> bool:
    return (item := cluster.item()) is not None and not item.follows and _is_empty(cluster)


def is_whole(pair: Pair) -> bool:
    """True if one cluster writes and every other node streams its WAL, or both are detached and healthy."""
    writer, standby = pair.roles()
    if _is_empty(writer) and not _is_paired(standby):  # it was detached from a writer that lost its data
        writer, standby = standby, writer
    ours, theirs, primary = writer.item(), standby.item(), primary_of(writer)
    if ours is None or ours.pairing is None or primary is None or not is_healthy(writer):
        return False
    if ours.pairing.state == "detached":
        has_no_copy = all(h.postgres.wal is None or h.postgres.half_rewound for h in standby.hosts.values())
        if _is_paired(standby):  # without a copy, it can only be torn down
            return has_no_copy and _reports(standby, PartnerDetached)
        return has_no_copy or is_healthy(standby)
    if theirs is None or theirs.pairing is None or theirs.paused or standby.is_handing_over():
        return False
    if (theirs.pairing.state, theirs.pairing.term) != ("standby", ours.pairing.term):
        return False
    leader = standby.hosts[theirs.last_holder]
    if leader.life is None or not leader.life.holds_lease() or not theirs.pairing.streamed:
        return False
    if standby.readers and not standby.readers.lead_to_who_serves():
        return False
    if slot_name(SLOT_OWNER) not in postgres_of(primary).has_slots:
        return False
    return all(_copies(standby, h, primary if h is leader else leader, primary) for h in standby.in_service())


def _copies(cluster: Cluster, host: Host, upstream: Host, primary: Host) -> bool:
    """True if `host` streams the primary's WAL from `upstream`, and takes readers but no writers."""
    pg, theirs = host.postgres, primary.postgres.wal
    if pg.state is not ServerState.STANDBY or pg.wal is None or theirs is None or VIP in host.addresses.here:
        return False
    is_same = pg.wal.line is theirs.line and pg.wal.shares_until(theirs) >= pg.wal.written
    return is_same and cluster.receivers[host.name].streams_from(upstream) and host.gate_lets_pass()


# One thing at a time, to a healthy pair


def _quiet(pair: Pair, what: str, run: Callable[[], object]) -> None:
    begin, writer = pair.scheduler.now, pair.roles()[0]
    writer.trace("", "quiet", {"is": what})
    run()
    pair.history.quiet.append(Quiet(what, writer.name, begin, pair.scheduler.now))


def _await(pair: Pair, given: Order | None, limit_s: float) -> None:
    assert given is not None, "a healthy cluster has agents"
    while given.answer is None and pair.scheduler.now < given.begin + limit_s:
        pair.run(0.25)


def _switchover(pair: Pair, dice: random.Random) -> None:
    def run() -> None:
        _await(pair, order(dice.choice(pair.clusters), dice, "switchover"), 30)
        heals(pair)

    def is_ready() -> bool:  # a request from before the faults ended may still be timing out
        agents = (h.life.agent for h in pair.roles()[1].in_service() if h.life and h.life.holds_lease())
        return all(
            agent and agent.context.regions and agent.context.regions.hears_partner for agent in agents
        )

    if not is_ready():
        pair.scheduler.run(pair.scheduler.now + READ_S, is_ready)
    if pair.roles()[0].lag_limit_bytes:  # or else a single commit on its way is too much lag
        _quiet(pair, "switchover", run)


def _switchover_to_a_weakened_cluster(pair: Pair, dice: random.Random) -> None:
    """Only the standby leader is left there."""
    faults, standby = RegionFaults(pair, dice), pair.roles()[1]
    for host in standby.in_service():
        if host.life is not None and not host.life.holds_lease():
            faults.local[standby.name].strike_by_name("power-loss", host, 120)
    pair.run(standby.slowest.suspect_after_s + 2)

    def run() -> None:
        _await(pair, order(dice.choice(pair.clusters), dice, "switchover"), 60)
        until_settled(standby, 30, lambda: any(map(primary_of, pair.clusters)))

    _quiet(pair, "weakened", run)
    faults.heal()


def _takeover(pair: Pair, dice: random.Random) -> None:
    faults, (writer, standby) = RegionFaults(pair, dice), pair.roles()
    faults.strike(dice.choice((faults.region_lost, faults.peering_cut)), writer, 90)
    _quiet(pair, "takeover", lambda: _await(pair, take_over(standby, dice), 60))
    faults.heal()
    heals(pair)


def _detach(pair: Pair, dice: random.Random) -> None:
    _quiet(pair, "detach", lambda: _await(pair, order(dice.choice(pair.clusters), dice, "detach"), 30))
    heals(pair)


def _one_is_lost(pair: Pair, dice: random.Random) -> None:
    faults = RegionFaults(pair, dice)
    writer, standby = pair.roles()
    lost = [(faults.witness_lost, writer), (faults.peering_cut, writer), (faults.region_lost, standby)]
    lost += [(faults.holder_cut_off, writer)] if len(writer.in_service()) > 1 else []
    faults.strike(*dice.choice(lost), 2 * PERMISSION_S)
    _quiet(pair, "one is lost", lambda: pair.run(PERMISSION_S + 3))
