"""Asks a node what a switchover would lose, and has it switch over. See `primacy_base.hosts.service`."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import asdict, dataclass

from primacy.cli.cluster import host_program
from primacy.cli.cluster.connection import Cluster, Host
from primacy.cli.console.errors import reported
from primacy.cli.console.text import note, progress
from primacy_base.common.switchover_loss import SwitchoverLoss
from primacy_base.hosts import service
from primacy_base.inventory.features import is_true

REFUSALS = tuple(service.CONSENT_HINTS)
CHECK_S = 180.0


@dataclass(frozen=True, slots=True)
class Consent:
    """The losses that a switchover may cause. By default, none."""

    loses_slots: bool = False
    loses_unlogged: bool = False

    def with_settings(self, setting: Callable[[str], object]) -> Consent:
        """Add what the inventory accepts."""
        return Consent(
            self.loses_slots or is_true(setting("update_lose_logical_slots")),
            self.loses_unlogged or is_true(setting("primacy_lose_unlogged_rows")),
        )

    def require(self, loss: SwitchoverLoss, consequence: str = "Nothing was changed") -> None:
        """Raise Failure unless this covers the loss."""
        with reported():
            service.require_consent(loss, self.loses_slots, self.loses_unlogged, consequence)


NO_CONSENT = Consent()


def foresee(cluster: Cluster, node: Host, consent: Consent) -> SwitchoverLoss:
    """Return what a switchover would lose. Raises Failure."""
    found = host_program.run(cluster, node, service.foresee, CHECK_S, loses_slots=consent.loses_slots)
    return SwitchoverLoss(**found)


def perform(cluster: Cluster, informant: Host, primary: str, reason: str, consent: Consent) -> list[str]:
    """Have the node `informant` move the primary to a standby. Names and returns the slots that were lost."""
    progress(f"Switching over from {primary}")
    outcome = host_program.run_to_end(
        cluster, informant, service.switch_over, node=primary, reason=reason, **asdict(consent)
    )

    lost: list[str] = outcome["lost_slots"]
    if lost:
        note(f"the logical slots {', '.join(lost)} are lost; their consumers must resynchronize")
    return lost
