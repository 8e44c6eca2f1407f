"""Asks a node what a switchover would lose, and reads what it has lost."""

from __future__ import annotations

import contextlib
import json
from typing import Any

from primacy.cli.cluster.choose import status_on
from primacy.cli.cluster.connection import Cluster, Host, Result
from primacy.cli.console.errors import Failure
from primacy.cli.console.text import note
from primacy_base.common.switchover_loss import SwitchoverLoss

REFUSED = "LogicalSlotsLost"
CONSENT = "update_lose_logical_slots"
UNLOGGED_REFUSED = "UnloggedRowsLost"
UNLOGGED_CONSENT = "primacy_lose_unlogged_rows"
CHECK_S = 60.0
HINT = (
    "From PostgreSQL 17 on, see `primacy explain LogicalSlotsAtRisk`. To accept that their consumers must"
    f" resynchronize, run `primacy switchover`, or give `primacy maintain` -e {CONSENT}=true."
)
UNLOGGED_HINT = (
    "`ALTER TABLE … SET LOGGED` keeps a table. To accept the loss once, add --lose-unlogged-rows; for"
    " `primacy maintain`, run `primacy switchover` first. To accept it always, set"
    f" `{UNLOGGED_CONSENT}: true`, and run `primacy apply`."
)


def foresee(cluster: Cluster, node: Host) -> SwitchoverLoss:
    """Return what a switchover would lose now. The status stands in for the dry run. Raises Failure."""
    checked = _document(cluster.run(node, ["failoverctl", "switchover", "--dry-run", "--json"], CHECK_S))
    return SwitchoverLoss.of(checked if "standbys" in checked else status_on(cluster, node))


def require_no_unlogged_loss(loss: SwitchoverLoss, consequence: str = "Nothing was changed") -> None:
    """Raise Failure if the switchover needs consent. Its agent would refuse it too, but only at its turn."""
    if emptied := loss.unlogged_loss():
        raise Failure(UNLOGGED_REFUSED, f"the switchover {emptied}. {consequence}", UNLOGGED_HINT)


def command(reason: str, *, keeps_slots: bool, loses_unlogged: bool) -> list[str]:
    """Return the command line. Older releases ignore its variables, and would refuse them as options."""
    variables = (
        f"PRIMACY_REASON={reason}",
        f"PRIMACY_KEEP_SLOTS={keeps_slots}",
        f"PRIMACY_LOSE_UNLOGGED_ROWS={loses_unlogged}",
    )
    return ["env", *variables, "failoverctl", "switchover", "--yes", "--json"]


def lost_slots(done: Result) -> list[str]:
    """Name and return the slots that `command` has lost. Raises Failure if it has refused a loss."""
    outcome = _document(done)
    if outcome.get("error") == REFUSED:
        raise Failure(REFUSED, outcome["message"], HINT)
    if outcome.get("error") == UNLOGGED_REFUSED:
        raise Failure(UNLOGGED_REFUSED, outcome["message"], UNLOGGED_HINT)

    lost: list[str] = outcome.get("lost_logical_slots", [])
    if lost:
        note(f"the logical slots {', '.join(lost)} are lost; their consumers must resynchronize")
    return lost


def _document(done: Result) -> dict[str, Any]:
    with contextlib.suppress(ValueError):
        return dict(json.loads(done.stdout))
    return {}
