"""The rows of unlogged tables that a change of the primary would lose (N10). Pure."""

from __future__ import annotations

from dataclasses import dataclass

from failover_agent.errors import UnloggedRowsLost
from primacy_base.common.switchover_loss import SwitchoverLoss


@dataclass(frozen=True, slots=True)
class UnloggedRows:
    tables: tuple[str, ...] = ()  # those with rows, and the sequences that were used
    unknown: str = ""  # what could not be searched
    has_relations: bool = False  # even if all are empty

    def plain(self) -> dict[str, object]:
        return {"unlogged_tables": list(self.tables), "unlogged_unknown": self.unknown}

    def require_none(self) -> None:
        """Raise UnloggedRowsLost unless all are known to be empty."""
        if loss := SwitchoverLoss(unlogged_tables=self.tables, unlogged_unknown=self.unknown).unlogged_loss():
            raise without_consent("switchover", loss)


def without_consent(operation: str, loss: str, remedy: str = UnloggedRowsLost.remedy) -> UnloggedRowsLost:
    return UnloggedRowsLost.about(
        operation,
        value=f"it {loss}",
        expected="no rows in unlogged tables, or consent",
        hint=f"The primary stays. {remedy}",
    )
