"""Finds out which generation of a blue/green upgrade has the clients. The inventory's tags do not tell."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

from primacy.cli.cluster.inventory import Host

if TYPE_CHECKING:
    from primacy_base.common.cluster_status import ClusterStatus

OLD = "--old-generation"
NEXT = "--next-generation"


@dataclass(frozen=True, slots=True)
class Generations:
    """The nodes of both generations, and what their agents say of the clients."""

    old: Sequence[Host]
    new: Sequence[Host]
    with_clients: str  # OLD or NEXT; empty if no agent tells

    def option_of(self, node: Host) -> str:
        """Return the option that names the node's generation."""
        return NEXT if node.generation == self.new[0].generation else OLD

    def described(self, addressed: str) -> str:
        """Return the sentence that tells an operator which generation a command addresses."""
        other = NEXT if addressed == OLD else OLD
        if addressed == self.with_clients:
            return f"addressing {self._named(addressed)}, which has the clients; {other} names the other one"
        if self.with_clients:
            return f"addressing {self._named(addressed)}, but the clients are on {self._named(other)}"
        return (
            f"addressing {self._named(addressed)}; no agent says whether it has the clients, or"
            f" {self._named(other)}, which {other} names"
        )

    def _named(self, option: str) -> str:
        nodes = self.new if option == NEXT else self.old
        return f"generation {nodes[0].generation} ({', '.join(node.name for node in nodes)})"


def found(old: Sequence[Host], new: Sequence[Host], answers: Iterable[tuple[Host, str]]) -> Generations:
    """Take the nodes' statuses as they arrive, until each generation's primary has answered."""
    latest: dict[str, ClusterStatus] = {}
    settled = set()
    for node, text in answers:
        option = NEXT if node in new else OLD
        if not (status := _with_lease(text)):
            continue
        if option not in latest or _age(status) > _age(latest[option]):
            latest[option] = status
        if status["holder"] == node.name:
            settled.add(option)
        if len(settled) == 2:
            break
    return Generations(old, new, _with_clients(latest))


def _with_lease(text: str) -> ClusterStatus | None:
    """An agent that has not read the lease yet only guesses who has the clients."""
    try:
        status: ClusterStatus = json.loads(text)
    except ValueError:
        return None
    return status if isinstance(status, dict) and "holder" in status and status.get("lease", True) else None


def _age(status: ClusterStatus) -> tuple[int, bool, int]:
    """Order the statuses of one generation. A node that is cut off may report an earlier lease."""
    return _turn(status), not status.get("clients", True), status.get("epoch", 0)


def _turn(status: ClusterStatus) -> int:
    lease = status.get("lease")
    return lease.get("turn", 0) if lease else 0


def _with_clients(statuses: Mapping[str, ClusterStatus]) -> str:
    """One generation gives the clients up under the next turn, and then the other takes that turn (T1)."""
    claims = [option for option, status in statuses.items() if status.get("clients", option == OLD)]
    if claims:
        return max(claims, key=lambda option: _turn(statuses[option]))

    turns = {option: _turn(statuses[option]) if option in statuses else -1 for option in (OLD, NEXT)}
    if turns[OLD] == turns[NEXT]:
        return ""
    return min(turns, key=turns.__getitem__)  # it is silent, or about to take them


def why_not_writable(status: ClusterStatus | None) -> str:
    """Return why the clients of a pair do not write in this cluster; empty if they do, or it has no pair."""
    partner = status.get("partner") if status else None
    if partner and partner["state"] == "standby":
        return f"this is the standby cluster, and {partner['cluster']} is the writer"
    if partner and partner["state"] == "writer" and partner.get("permission_s") == 0:
        return f"this cluster has no write permission, and {partner['cluster']} may have taken over"
    return ""
