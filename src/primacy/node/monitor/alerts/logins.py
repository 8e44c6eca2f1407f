"""The alerts on logins: many that fail, and a verifier of IAM logins that does not answer."""

from __future__ import annotations

import socket
from pathlib import Path

from primacy.node.monitor.alerts.alert import Alert
from primacy.node.monitor.alerts.conditions import Finding, Findings, Json, Seen, needs
from primacy_base.common.units import duration

WINDOW_S = 300.0
# teardown.yml rejects all clients until this file's modification time.
LOCKED_OUT = Path("/run/postgresql/primacy-locked-out")
VERIFIER_SETTINGS = Path("/etc/failover-iam-login.json")
VERIFIER = ("127.0.0.1", 390)
VERIFIER_TIMEOUT_S = 2.0  # as long as PostgreSQL waits for it


def counted_since(now: float, locked_out: Path = LOCKED_OUT) -> float | None:
    """Return the time from which failed logins count. None while they fail because we reject them."""
    try:
        until = locked_out.stat().st_mtime
    except FileNotFoundError:
        until = 0.0
    return None if until >= now else max(now - WINDOW_S, until)


def verifier_problem(settings: Path = VERIFIER_SETTINGS, address: tuple[str, int] = VERIFIER) -> str:
    """Return why the verifier does not answer; empty if it does, or if there are no IAM logins.

    The kernel accepts connections even for a frozen process. Only a running one closes an empty connection,
    and it logs no refused login for that.
    """
    if not settings.exists():
        return ""
    try:
        with socket.create_connection(address, timeout=VERIFIER_TIMEOUT_S) as connection:
            connection.shutdown(socket.SHUT_WR)
            connection.recv(1)
    except OSError as error:
        return f"failover-iam-login does not answer on {address[0]}:{address[1]}: {error}"
    return ""


@needs("logins")
def failed_logins(seen: Seen, logins: Json, limit: float) -> Findings:
    most = "".join(f", most often as {f['user']} from {f['host']}" for f in logins["failures"][:1])
    detail = f"{logins['total']} failed logins in {duration(WINDOW_S)}{most}"
    return [Finding(seen.me, detail)] if logins["total"] > limit else []


@needs("iam_verifier")
def iam_verifier_down(seen: Seen, problem: str, _: float) -> Findings:
    return [Finding(seen.me, problem)] if problem else []


ALERTS = (
    Alert(
        "failed-logins",
        "warning",
        "Many logins are failing (count in 5 minutes)",
        "Fix the client's password, or block its address.",
        "logins-fail",
        failed_logins,
        threshold=10,
    ),
    Alert(
        "iam-verifier-down",
        "critical",
        "IAM logins to the node fail, because their verifier does not answer",
        "Read `journalctl -u failover-iam-login` on the node, then restart that service.",
        "the-iam-verifier-is-down",
        iam_verifier_down,
        for_s=60,
    ),
)
