"""Wait for a cluster to recover unaided. Each wait returns what was still wrong when progress ended.

The agents' status alone proves nothing: a node has recovered once a client at its own address has read an
element that the current primary committed after the last cure.
"""

from __future__ import annotations

import time
from collections.abc import Collection, Hashable, Iterator

from failover_agent.core.replication.sync_choice import MOST_MEMBERS
from primacy_base.common.cluster_status import ClusterStatus
from rehearsal.cluster import Cluster, is_healthy
from rehearsal.list_append.checker import HUNG_S, serving_seconds
from rehearsal.list_append.history import Operation
from rehearsal.list_append.patience import comes_true
from rehearsal.list_append.recorder import Sessions

USABLE_SLOTS = """
    select slot_name from pg_replication_slots
    where not temporary and invalidation_reason is null and (synced or not pg_is_in_recovery())
"""


def _only_waits(session: str) -> bool:
    return session.endswith("waiting")


class Recovery:
    def __init__(self, cluster: Cluster, sessions: Sessions) -> None:
        self._cluster = cluster
        self._sessions = sessions
        self._nodes = sorted(cluster.nodes())
        self._since = time.time()
        self._commit: Operation | None = None
        self._status: ClusterStatus | None = None
        self._problems: list[str] = []

    def wait(self) -> list[str]:
        def has_recovered() -> bool:
            self._problems = list(self._find_problems())
            return not self._problems

        comes_true(has_recovered, self._states, every_s=1)
        return self._problems

    def _find_problems(self) -> Iterator[str]:
        sessions = self._sessions
        for name in sessions.failing_since(self._since):
            if not _only_waits(name):  # the checker judges those, and they must not hold up the run
                yield f"the session {name} fails: {sessions.last_error(name)}"

        last = sessions.last_commit
        if last and last.began > self._since and (not self._commit or self._commit.timeline != last.timeline):
            self._commit = last
        for node in self._lagging_nodes():
            yield f"{node} has no commit from after the faults"

        self._status = status = self._cluster.status()
        if status is None:
            yield "no agent answers"
        elif not is_healthy(status, len(self._nodes)):
            states = ", ".join(f"{member['name']} is {member['state']}" for member in status["members"])
            yield f"the status is not healthy: {states}"
        elif status["sync"] and len(status["sync"]["members"]) < min(len(self._nodes) - 1, MOST_MEMBERS):
            yield f"the sync set has only {', '.join(status['sync']['members'])}"

    def _lagging_nodes(self) -> list[str]:
        commit = self._commit
        return [
            node for node in self._nodes if not commit or self._sessions.newest_element(node) < commit.element
        ]

    def _states(self) -> Iterator[Hashable]:
        """Yield only what cannot change forever while a node is stuck, so neither lag nor timeline."""
        yield len(self._problems)
        for node in self._lagging_nodes():
            yield node, self._sessions.newest_element(node)
        for member in self._status["members"] if self._status else []:
            work = member.get("work")
            yield member["name"], member["state"], work and (work["name"], work["step"], work["percent"])


def wait_for_answers(sessions: Sessions) -> None:
    """Wait until each session that only waits has an answer, or until the checker would call it hung."""
    since = time.time()

    def served_s(moment: float) -> int:
        return len(serving_seconds(one for one in sessions.operations if one.ended > moment))

    def is_decided() -> bool:
        waiting = filter(_only_waits, sessions.failing_since(since))
        return all(served_s(sessions.last_answer_at(name)) > HUNG_S + 1 for name in waiting)

    comes_true(is_decided, lambda: [min(served_s(since), HUNG_S)], every_s=1)


def lacks_slots(cluster: Cluster, node: str, slots: Collection[str]) -> set[str] | None:
    """Return the slots that would be lost if `node` were the primary; None if it does not answer."""
    found = cluster.try_query(node, USABLE_SLOTS)
    return None if found is None else set(slots).difference(found.split())


def wait_for_slots(cluster: Cluster, nodes: Collection[str], slots: Collection[str]) -> dict[str, list[str]]:
    """Wait until these nodes have these logical slots. Return the nodes that lack each."""
    lacking: dict[str, list[str]] = {}

    def are_everywhere() -> bool:
        lacking.clear()
        for node in sorted(nodes):
            absent = lacks_slots(cluster, node, slots)
            for slot in slots if absent is None else absent:
                lacking.setdefault(slot, []).append(node)
        return not lacking

    if slots:
        comes_true(are_everywhere, lambda: [str(sorted(lacking.items()))], every_s=2)
    return lacking
