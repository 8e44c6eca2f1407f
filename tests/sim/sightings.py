"""The commits that readers could see on each node, and which of them a change of primary has discarded.

A reader could see a commit once a standby with an open gate has replayed it, or a primary with an open gate
has recovered it at its start. It draws no chance, so it shifts no run.
"""

from __future__ import annotations

import math
from bisect import bisect_right
from typing import TYPE_CHECKING

from failover_agent.core.model import LeaseItem, ServerState
from failover_agent.core.snapshot import Snapshot
from tests.sim.commits import RUNNING
from tests.sim.history import DiscardedRead, Sighting
from tests.sim.host import Host
from tests.sim.wal import Line, Wal

if TYPE_CHECKING:
    from tests.sim.world import World


class Sightings:
    def __init__(self, world: World) -> None:
        self._world = world
        self._system = ""
        self._epoch = 0  # in which the latest line first had clients
        self._kept: dict[int, float] = {}  # that line and its ancestors, and where each ends
        self._latest: dict[tuple[str, int, bool], Sighting] = {}  # of those that are not discarded yet
        self._reported: set[tuple[str, int, bool, bool]] = set()
        self._left_in: dict[str, Snapshot] = {}  # the round in which a node found itself outside the sync set

    def look(self, host: Host) -> None:
        pg = host.postgres
        if pg.wal is None or pg.state not in RUNNING or pg.stopping or not host.gate_lets_pass():
            return
        item = self._world.item()
        if item is None or item.pairing is not None:  # a pair has its own check (X3)
            return

        is_primary = pg.state is ServerState.PRIMARY
        if is_primary and pg.wal.line.number > max(self._kept, default=0):
            self._begin_line(pg.wal, pg.system, item)
        if pg.system == self._system:
            self._record(host, pg.wal, pg.recovered if is_primary else pg.wal.replayed, item)

    def _begin_line(self, wal: Wal, system: str, item: LeaseItem) -> None:
        earlier = self._latest if system == self._system else {}
        self._system = system
        self._epoch = item.epoch
        self._kept = {piece.line.number: piece.end for piece in wal.pieces} | {wal.line.number: math.inf}

        self._latest = {}
        for sighting in earlier.values():
            if self._is_discarded(sighting):
                self._report(sighting, is_admitted_again=False)

    def _record(self, host: Host, wal: Wal, visible_lsn: int, item: LeaseItem) -> None:
        line = wal.line_at(visible_lsn)
        commit_lsn = _last_commit(line, visible_lsn)
        if not commit_lsn:
            return

        is_outside = self._knows_that_it_is_outside(host)
        sighting = Sighting(host.scheduler.now, host.name, line.number, commit_lsn, item.epoch, is_outside)
        if not self._is_discarded(sighting):
            self._latest[host.name, line.number, is_outside] = sighting
            return

        agent = host.life.agent if host.life else None
        reading_epoch = agent.keeper.gate.reading_epoch if agent else 0
        self._report(sighting, is_admitted_again=reading_epoch >= self._epoch)

    def _is_discarded(self, sighting: Sighting) -> bool:
        """A line that is newer than the latest with clients is judged when the next one gets them."""
        is_newer = sighting.line > max(self._kept, default=0)
        return not is_newer and sighting.lsn > self._kept.get(sighting.line, 0)

    def _report(self, sighting: Sighting, *, is_admitted_again: bool) -> None:
        key = (sighting.node, sighting.line, sighting.is_outside, is_admitted_again)
        if key not in self._reported:
            self._reported.add(key)
            self._world.history.discarded_reads.append(
                DiscardedRead(sighting, self._epoch, is_admitted_again)
            )

    def _knows_that_it_is_outside(self, host: Host) -> bool:
        """True if one of three nodes has finished a round in which the sync set lacked it for no reason."""
        agent = host.life.agent if host.life and host.life.alive else None
        seen = agent.loop.seen if agent else None
        item = seen.item() if seen else None
        if agent is None or seen is None or item is None:
            return False

        has_three_zones = len(seen.others) == 2 and len({m.az for m in (seen.me, *seen.others)}) == 3
        has_a_reason = seen.nofailover or seen.differs or agent.context.drain.is_on
        is_outside = item.sync.k and host.node not in (item.last_holder, *item.sync.members)
        if not has_three_zones or has_a_reason or not is_outside:
            self._left_in.pop(host.name, None)
            return False
        return self._left_in.setdefault(host.name, seen) is not seen


def _last_commit(line: Line, upto: int) -> int:
    """Return the LSN behind the line's last commit up to `upto`; 0 if there is none."""
    count = bisect_right(line.commits, (upto, 1 << 62))
    return line.commits[count - 1][0] if count else 0
