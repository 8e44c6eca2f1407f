"""Inspects, verifies and stops a host's poolers."""

from __future__ import annotations

import platform
import pwd
import re
from pathlib import Path
from typing import Any

from ..common.errors import Failure
from ..common.wait import wait_until
from .system import reported, run, systemctl, unit_problems

POOLERS = ("pgpool", "pgbouncer")
WATCH = "primacy-pool-watch.service"
PGBOUNCER = Path("/usr/sbin/pgbouncer")
LISTEN_S = 10


def read_pgpool(directory: str) -> str:
    """Return the installed pgpool.conf; empty if there is none."""
    conf = Path(directory, "pgpool.conf")
    return conf.read_text() if conf.exists() else ""


def read_pgbouncer(directory: str) -> dict[str, Any]:
    """Return PgBouncer's version, empty if it is not installed, and whether it has a copy of the secrets."""
    output = run(str(PGBOUNCER), "--version").out if PGBOUNCER.exists() else ""
    version = "".join(re.findall(r"(?m)^PgBouncer (.*)", output))
    return {"version": version, "has_userlist": Path(directory, "userlist.txt").exists()}


def read_versions() -> str:
    """Return a line such as `debian 13`, and one such as `PgBouncer 1.24.1` if that is installed."""
    release = platform.freedesktop_os_release()
    pgbouncer = run(str(PGBOUNCER), "--version").out if PGBOUNCER.exists() else ""
    return f"{release['ID']} {release.get('VERSION_ID', '')}\n{pgbouncer}"


def retire(stays: str, dry: bool) -> dict[str, Any]:
    """Stop and disable the poolers other than `stays`."""
    units = [f"primacy-{pooler}.service" for pooler in POOLERS if pooler != stays]
    enabled = [unit for unit in units if run("systemctl", "--quiet", "is-enabled", unit).ok]
    if enabled and not dry:
        # The pooler is disabled last, so that an interrupted run is repeated. That run may not have a watch.
        run("systemctl", "disable", "--now", WATCH)
        systemctl("stop", *enabled)
        systemctl("disable", *enabled)
    return reported([f"unit {unit}: at boot: enabled -> disabled" for unit in enabled])


def verify(host: str, pooler: str, port: int) -> None:
    """Raise Failure unless the pooler listens, and it and the pool watch run and start at boot."""
    problems = unit_problems(f"primacy-{pooler}.service", WATCH)
    uid = pwd.getpwnam(pooler).pw_uid
    if not wait_until(lambda: listens(uid, port), LISTEN_S, 0.2):
        holders = re.findall(r"users:.*", run("ss", "-4Hltnp", f"sport = :{port}").out) or ["no process"]
        problems.append(f"{pooler} is not listening on port {port}, which is held by {holders[0]}")

    if problems:
        hint = (
            f"check `journalctl -u primacy-{pooler}` on that host. If another program holds the port,"
            f" stop it, and run `systemctl restart primacy-{pooler}`. Then repeat the command."
        )
        raise Failure("PoolerNotAsAsked", f"on {host}: {'; '.join(problems)}.", hint)


def listens(uid: int, port: int) -> bool:
    """Both poolers only warn if they cannot bind one address family. Clients use IPv4."""
    return f"uid:{uid} " in run("ss", "-4Hltne", f"sport = :{port}").out
