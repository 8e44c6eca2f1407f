"""Whether a simulated cluster is healthy, and waiting until it is."""

from __future__ import annotations

from collections.abc import Callable

from failover_agent.core.model import LeaseItem, ServerState
from failover_agent.core.replication.quorum import of_item
from failover_agent.core.replication.sync_choice import Standby, choose
from failover_agent.runtime.verification import MARK
from tests.sim.history import AtEnd, NodeAtEnd
from tests.sim.host import Host
from tests.sim.life import VIP
from tests.sim.world import World

SETTLED_S = 2.0  # whole for this long is whole


def until_healthy(world: World, bound_s: float) -> None:
    def is_whole() -> bool:
        lend_a_hand(world)
        return is_healthy(world)

    until_settled(world, bound_s, is_whole)


def until_settled(world: World, bound_s: float, is_whole: Callable[[], bool]) -> None:
    end = world.scheduler.now + bound_s
    since: float | None = None
    while world.scheduler.now < end:
        world.run(0.25)
        if not is_whole():
            since = None
        elif since is None:
            since = world.scheduler.now
        elif world.scheduler.now - since >= SETTLED_S:
            return


def lend_a_hand(world: World) -> None:
    if world.upgrades is None:  # the old version's data is the agents' to replace
        _move_foreign_data_away(world)
    _start_what_was_fenced(world)


def _move_foreign_data_away(world: World) -> None:
    """What the operations guide asks of a person: the agent never touches data of another system."""
    item = world.item()
    for host in world.hosts.values():
        pg = host.postgres
        if item is not None and _is_foreign(host, item) and pg.state is ServerState.STOPPED:
            pg.wal, pg.system, pg.state = None, "", ServerState.ABSENT


def _is_foreign(host: Host, item: LeaseItem) -> bool:
    """Of another system than the lease's; where it names none yet, of one that another node is to replace."""
    if item.system_identifier:
        return item.system_identifier != host.postgres.system
    return item.holder is not None and item.holder.name != host.name


def _start_what_was_fenced(world: World) -> None:
    """What the problem `NodeFenced` asks of a person, once there is another primary.

    It need not serve yet: in mode strict it may be this very node that its clients wait for.
    """
    follows = (item := world.item()) is not None and item.follows  # then its standby leader will do
    promoted = [h for h in world.in_service() if follows or h.postgres.state is ServerState.PRIMARY]
    if world.fencing.undo == "person" and any(h.life is not None and h.life.holds_lease() for h in promoted):
        for host in world.hosts.values():
            if host.stopped:
                host.power_on()
                world.starter(host)()


def primary_of(world: World) -> Host | None:
    found = [h for name, h in world.hosts.items() if world.may_write(name)]
    return found[0] if len(found) == 1 else None


def is_healthy(world: World) -> bool:
    primary = primary_of(world)
    item = world.item()
    if item is None or item.paused or not (world.egresses is None or world.egresses.everybody_gets_out()):
        return False
    if world.pacemaker is not None and world.pacemaker.fences:
        return False  # who it is about may serve by now
    if primary is None or world.is_handing_over() or set(world.tables.values()) != {f"eni-{primary.name}"}:
        return False
    if world.upgrades is not None and not world.upgrades.are_over():
        return False
    if not world.replicas.have_slots_on(primary):
        return False
    others = [*_standbys(world, primary), *world.replicas.running()]
    if any(VIP in h.addresses.here for h in others) or (
        world.readers and not world.readers.lead_to_who_serves()
    ):
        return False
    return all(_streams(world, h, primary) for h in others) and _sync_set_is_full(world, primary)


def _standbys(world: World, primary: Host) -> list[Host]:
    held_back = world.upgrades.is_held_back if world.upgrades is not None else lambda _: False
    return [h for h in world.in_service() if h is not primary and not held_back(h)]


def _sync_set_is_full(world: World, primary: Host) -> bool:
    """Whether as many vouch for commits as the mode wants where everybody is well."""
    item = world.item()
    if item is None or item.mode == "async":
        return item is not None and not item.sync.members
    marked = {h.name for h in world.in_service() if MARK in h.state_files.pages}
    everybody = [Standby(h.name, h.az, True, differs=h.name in marked) for h in _standbys(world, primary)]
    wanted = choose(item.mode, primary.az, everybody, primary.postgres.shown, 1.0).wanted
    return of_item(item.sync) == primary.postgres.shown == wanted


def _streams(world: World, host: Host, primary: Host) -> bool:
    return host.postgres.state is ServerState.STANDBY and world.receivers[host.name].streams_from(primary)


def at_end(world: World, phase: str, waited_s: float) -> AtEnd:
    primary = primary_of(world)
    nodes = tuple(_node_at_end(world, h, primary) for h in (*world.in_service(), *world.replicas.running()))
    item = world.item()
    return AtEnd(
        phase,
        world.scheduler.now,
        is_healthy(world),
        round(waited_s, 3),
        nodes,
        tuple((table, target.removeprefix("eni-")) for table, target in world.tables.items()),
        item.epoch if item else 0,
    )


def _node_at_end(world: World, host: Host, primary: Host | None) -> NodeAtEnd:
    pg, life = host.postgres, host.life
    same = True
    streams = primary is not None and host is not primary and _streams(world, host, primary)
    missing: tuple[int, ...] = ()
    if pg.wal is not None and primary is not None and primary.postgres.wal is not None:
        same = pg.wal.shares_until(primary.postgres.wal) >= pg.wal.written
    if primary is host and pg.wal is not None:
        missing = tuple(
            n for n, a in world.acked.items() if n not in world.lost and not pg.wal.has(a.line, a.lsn)
        )
    rule = life.agent.loop.rule if life and life.alive and life.agent else "no agent"
    return NodeAtEnd(
        host.name, pg.state.value, world.may_write(host.name), streams, pg.upstream, same, missing, rule
    )
