"""Remember the WAL of the nodes that this one may stream from, to judge its WAL receiver's status (N9)."""

from __future__ import annotations

from collections.abc import Iterable

from failover_agent.core.model import LeaseItem, NodeReport, PeerReport
from failover_agent.core.replication import streaming


class Upstreams:
    """Keeps each member's last report that shows its WAL, because a stream outlasts an unreachable agent.

    Threads: the loop calls `learn`, and any thread `report_of`. There is no lock: `_reports` is replaced as a
    whole.
    """

    def __init__(self) -> None:
        self._reports: dict[str, NodeReport] = {}

    def learn(self, peers: Iterable[PeerReport], item: LeaseItem | None) -> None:
        news = {peer.report.name: peer.report for peer in peers if streaming.shows_wal(peer.report)}
        latest = self._reports | news
        self._reports = {
            name: report for name, report in latest.items() if not streaming.predates(report, item)
        }

    def report_of(self, name: str) -> NodeReport | None:
        return self._reports.get(name)
