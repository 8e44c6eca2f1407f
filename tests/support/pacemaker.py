"""What an agent tells its node's Pacemaker, kept for a look."""

from __future__ import annotations

from failover_agent.core.failover.fencing import Membership
from failover_agent.core.model import Unknown
from failover_agent.errors import PacemakerSilent


class HeardPacemaker:
    """Implements `ports.Pacemaker`."""

    def __init__(self) -> None:
        self.scores: list[int] = []
        self.maintenance = False
        self.moved_to = ""  # by a switchover
        self.runs = True
        self.away: dict[str, Membership] = {}  # all others are members

    def set_score(self, score: int, node: str = "") -> None:
        self._answer()
        if node:
            self.moved_to = node
        else:
            self.scores.append(score)

    def set_maintenance_mode(self, off: bool) -> None:
        self._answer()
        self.maintenance = off

    def membership(self, node: str) -> Membership | Unknown:
        return self.away.get(node, "member") if self.runs else Unknown("down")

    def confirm_off(self, node: str) -> None:
        self._answer()
        self.away[node] = "off"

    def _answer(self) -> None:
        if not self.runs:
            raise PacemakerSilent.about("pacemaker", value="down", expected="up", hint="Start it.")
