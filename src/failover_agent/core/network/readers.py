"""Decide whether a load balancer should send new reading sessions to this node (`/reader`). Pure.

A standby takes them if it passes `endpoints.why_no_reader` and is not drained. The primary takes them while
no standby reports that it does; so does a standby leader that lags, differs or has lost its writer.

A standby that falls behind keeps them for GRACE_S, measured by the primary's lease renewals. So it stays in
service while there is no primary, and leaves if only its own connection to the primary is lost. It returns
when it has kept up for CALM_S, or at once if it has yet to serve in this epoch. The limit on staleness has
no such grace.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, replace

from failover_agent.core.failover.revocation import i_suspect_myself
from failover_agent.core.model import LeaseSeen, NodeReport, Server, ServerState
from failover_agent.core.network.endpoints import (
    CALM_S,
    DIFFERS,
    LAGS,
    NEVER,
    NOT_STREAMING,
    STALE,
    why_no_reader,
)
from failover_agent.core.snapshot import Snapshot

GRACE_S = 5.0  # also for an agent to restart, and for a busy PostgreSQL to answer it


@dataclass(frozen=True, slots=True)
class Verdict:
    """A node's last answer, and what the next one depends on."""

    started_at: float  # when this agent started
    why_not: str | None = None  # empty: it takes readers; None: not decided yet
    observed_at: float = NEVER  # when PostgreSQL last answered
    fit_epoch: int = 0  # the last in which it was fit
    slips_since: float | None = None  # the start of the grace period
    behind_at: float = NEVER  # when it last lagged or did not stream, beyond the grace period
    # the standbys that take readers, and when they reported that
    standbys: Mapping[str, float] = field(default_factory=dict)


def judge(before: Verdict, report: NodeReport, seen: Snapshot | None, now: float) -> Verdict:
    """Return the verdict on this node's fresh `report`. `seen` is the snapshot of its last decision."""
    server = report.server
    if seen is None:
        return before
    if not isinstance(server, Server):
        is_recent = now - max(before.observed_at, before.started_at) <= GRACE_S
        return before if is_recent else replace(before, why_not="its PostgreSQL does not answer")

    before = replace(before, observed_at=now, standbys=_standbys(before.standbys, seen, now))
    is_new = before.why_not is None and now - before.started_at <= GRACE_S
    if server.state is ServerState.PRIMARY:
        return replace(before, why_not=_why_not_the_primary(before, report, is_new=is_new))

    if report.withheld:
        return replace(before, why_not="another generation has the clients")
    if report.drained:
        return replace(before, why_not="it is drained")
    if report.replay_delay_min:
        return replace(before, why_not="it is a delayed standby")
    if is_new and server.state is ServerState.STANDBY and not report.reads_open:
        return before  # the previous agent's gate may still be open
    return _of_standby(before, report, server, seen, now)


def _standbys(before: Mapping[str, float], seen: Snapshot, now: float) -> dict[str, float]:
    """Return the standbys that take readers. One whose agent restarts counts for GRACE_S more.

    If all fall silent, they count for as long as they may be about to replace this primary (S13).
    """
    silent_s = now - max(before.values(), default=NEVER)
    may_be_deaf = not any(seen.fresh()) and i_suspect_myself(seen, silent_s)
    found = {name: at for name, at in before.items() if now - at <= GRACE_S or may_be_deaf}
    for peer in seen.peer_reports:
        report = peer.report
        if report.no_reader == "" and not report.holds_lease:
            found[report.name] = peer.at
        elif report.no_reader is not None:
            found.pop(report.name, None)
    return found


def _why_not_the_primary(verdict: Verdict, report: NodeReport, *, is_new: bool) -> str | None:
    if verdict.standbys:
        return f"it is the primary, and standbys take the readers: {', '.join(sorted(verdict.standbys))}"
    if is_new:
        return None  # it may have yet to hear from them
    return "" if report.accepts_writes else "it does not accept clients"


def _of_standby(before: Verdict, report: NodeReport, server: Server, seen: Snapshot, now: float) -> Verdict:
    lease = seen.lease if isinstance(seen.lease, LeaseSeen) else None
    end = max(server.received_lsn, lease.item.lsn if lease else 0)
    why_not = str(why_no_reader(report, end - server.replayed_lsn, seen.lag_limit_bytes))

    is_last_resort = report.leads and not before.standbys
    if is_last_resort and why_not in (LAGS, NOT_STREAMING, DIFFERS, STALE):
        return replace(before, why_not="", slips_since=None)

    if why_not == STALE:
        return replace(before, why_not=why_not, behind_at=now)
    if why_not in (LAGS, NOT_STREAMING):
        renewed_at = lease.token_seen_at if lease else now
        since = now if before.slips_since is None else before.slips_since
        if before.why_not == "" and renewed_at - since <= GRACE_S:
            return replace(before, slips_since=since)
        return replace(before, why_not=why_not, behind_at=now)
    if why_not:
        return replace(before, why_not=why_not)

    was_behind_lately = before.fit_epoch == report.epoch and now - before.behind_at < CALM_S
    if before.why_not and was_behind_lately:
        return replace(before, why_not=f"it caught up less than {CALM_S:g} s ago")
    return replace(before, why_not="", slips_since=None, fit_epoch=report.epoch)
