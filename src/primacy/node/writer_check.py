"""Waits until other nodes reach the primary at the writer's address, as a client would."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass

from failover_agent.errors import WriterUnreachable
from primacy.node.control_client import ControlClient, Refused
from primacy_base.common import wait
from primacy_base.common.units import duration

PATIENCE_S = 60.0  # AWS takes seconds to move a route; longer means that something needs an operator
NOT_CHECKED = "no other node could check that clients reach the primary at the writer's address"


@dataclass(frozen=True, slots=True)
class WriterCheck:
    """`show` gets a line every few seconds. The node `sick` is not asked: its failure would prove nothing."""

    control: ControlClient
    show: Callable[[str], None] = lambda _: None
    now: Callable[[], float] = wait.now
    sick: str = ""

    def run(self, primary: str = "", cluster: str = "", patience_s: float = PATIENCE_S) -> float | None:
        """Return the seconds until all reached it; None if none can tell. Raises WriterUnreachable.

        The defaults are the lease holder and this cluster.
        """
        began = self.now()
        while True:
            waited_s = self.now() - began
            try:
                answer = self.control.order("await-writer", primary=primary, writer=cluster, sick=self.sick)
            except Refused:  # that says nothing about the writer's address
                self.show(NOT_CHECKED)
                return None

            if answer["reached_after_s"] is not None:
                return waited_s + float(answer["reached_after_s"])
            if not answer["failures"]:
                if answer["has_clients"]:
                    self.show(NOT_CHECKED)
                return None

            name = primary or "the primary"
            found = _describe(answer["failures"])
            if self.now() - began >= patience_s:
                raise _unreachable(name, found, self.now() - began)
            self.show(f"{name} serves; waiting for the writer's address to reach it ({found})")


def _describe(failures: Mapping[str, str]) -> str:
    return "; ".join(f"from {node} to {why}" for node, why in sorted(failures.items()))


def _unreachable(primary: str, found: str, waited_s: float) -> WriterUnreachable:
    return WriterUnreachable(
        f"{primary} serves, but after {duration(waited_s)} the writer's address does not reach it: {found}",
        hint=WriterUnreachable.remedy,
        object="the writer's address",
        value=found,
        expected=f"an answer from {primary}",
    )
