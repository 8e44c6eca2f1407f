"""Asks a node what a switchover would lose, and has it switch over. See `primacy_base.hosts.service`."""

from __future__ import annotations

from primacy.cli.cluster import host_program
from primacy.cli.cluster.connection import Cluster, Host
from primacy.cli.console.errors import reported
from primacy.cli.console.text import note, progress
from primacy_base.common.switchover_loss import SwitchoverLoss
from primacy_base.hosts import service

REFUSED = service.SLOTS_LOST
CONSENT = "update_lose_logical_slots"
HINT = service.CONSENT_HINTS[REFUSED]
UNLOGGED_REFUSED = service.ROWS_LOST
UNLOGGED_CONSENT = "primacy_lose_unlogged_rows"
CHECK_S = 180.0


def foresee(cluster: Cluster, node: Host) -> SwitchoverLoss:
    """Return what a switchover would lose now. Raises Failure."""
    return SwitchoverLoss(**host_program.run(cluster, node, service.foresee, CHECK_S))


def require_no_unlogged_loss(loss: SwitchoverLoss, consequence: str = "Nothing was changed") -> None:
    with reported():
        service.require_no_unlogged_loss(loss, consequence)


def perform(
    cluster: Cluster, informant: Host, primary: str, reason: str, *, keeps_slots: bool, loses_unlogged: bool
) -> list[str]:
    """Have the node `informant` move the primary to a standby. Names and returns the slots that were lost."""
    progress(f"Switching over from {primary}")
    consent = {"keeps_slots": keeps_slots, "loses_unlogged": loses_unlogged}
    outcome = host_program.run_to_end(
        cluster, informant, service.switch_over, node=primary, reason=reason, **consent
    )

    lost: list[str] = outcome["lost_slots"]
    if lost:
        note(f"the logical slots {', '.join(lost)} are lost; their consumers must resynchronize")
    return lost
