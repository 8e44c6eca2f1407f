"""The commands that restore a time which this stanza does not have. Pure."""

from __future__ import annotations

import shlex
from collections.abc import Mapping

from primacy.node.backup.restore import targets
from primacy.node.backup.restore.targets import Target
from primacy.node.backup.served.periods import Period


def for_publisher(period: Period, target: Target, spelling: Mapping[str, str]) -> str:
    """Return the hint for another generation's time, for the front end with this `spelling`."""
    if not period.stanza:
        return "For that time, use the source's own backups."

    to = _to(target)
    if spelling is targets.VARIABLES:
        return f"Omit restore_generation, or set restore_generation={period.generation}."
    if spelling is targets.OPTIONS:
        return (
            f"For some tables, run `primacy extract {to} --database NAME`. Only a new cluster can take all of"
            f" another generation's data: `primacy restore --into inventory/NEW {to}`."
        )
    return f"Run `primacy extract {to}` without --generation."


def for_partner(period: Period, target: Target, spelling: Mapping[str, str]) -> str:
    hint = _in_partner(period, _to(target), spelling)
    return (
        hint if period.is_certain else f"If {period.cluster} was the writer by then, it has that time. {hint}"
    )


def _to(target: Target) -> str:
    """Spell the time without a timeline, which would mean another there."""
    return Target("time", target.number).spelled(targets.OPTIONS)


def _in_partner(period: Period, to: str, spelling: Mapping[str, str]) -> str:
    extract = f"primacy -i PARTNER_INVENTORY extract {to}"
    if spelling not in (targets.OPTIONS, targets.VARIABLES):
        return f"Run `{extract}`."

    variables = {"restore_bucket": period.bucket, "restore_kms_key": period.kms_key}
    if period.generation > 1:
        variables["restore_generation"] = str(period.generation)
    options = "".join(f" -e {shlex.quote(f'{name}={value}')}" for name, value in variables.items() if value)
    restore = f"primacy restore --from {period.cluster} --into inventory/NEW {to}{options}"
    if spelling is targets.VARIABLES:
        return f"Run `{restore}`."
    return (
        "To restore it in place, make the partner the writer with `primacy region switchover`, and run"
        f" `primacy -i PARTNER_INVENTORY restore --in-place {to}`. For some tables, run"
        f" `{extract} --database NAME`. For a new cluster, run `{restore}`."
    )
