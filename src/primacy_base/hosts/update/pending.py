"""Find what is due on this host: package updates, a reboot, and services that run replaced code.

Every host runs it from primacy-updates.timer, and update.yml uses the same functions. It installs nothing.
The monitor only reads the file that it writes.
"""

from __future__ import annotations

import argparse
import json
import os
import re
import sys
import time
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from ...common import programs
from ...common.errors import Failure
from ...common.files import write_durably

DIRECTORY = Path("/var/lib/primacy-updates")
REPORT, METRICS = "updates.json", "updates.prom"
ROOT = Path("/")
# Their restart leaves sessions and jobs running, which end by themselves.
START_SESSIONS = ("atd.service", "cron.service", "ssh.service")
APT_S = 600
SYSTEMD_S = 30

# Inst libssl3t64 [3.5.1-1] (3.5.1-1+deb13u1 Debian:13.1/stable, Debian-Security:13/stable-security [amd64])
_INSTALL = re.compile(r"^Inst (\S+) (?:\[(\S+)\] )?\((\S+) ([^)]*)\)", re.MULTILINE)
# PostgreSQL's repository has no separate security suite, and nearly every minor version has such fixes.
_POSTGRESQL = re.compile(r"postgresql(-client)?-\d+|libpq5")
_REPLACED = re.compile(rb"^\S+ ..x. \S+ \S+ \S+ +/(?:usr|lib|lib64|bin|sbin)/.* \(deleted\)$", re.MULTILINE)


def packages(lists: Path | None = None) -> list[dict[str, Any]]:
    """Return what a full upgrade would install, held packages included. Raises Failure.

    `lists` replaces the system's package lists. `installed` is empty for a new package, such as a kernel.
    """
    plan = _run("apt-get", *_options(lists), "--simulate", "--ignore-hold", "dist-upgrade")
    return parse_plan(plan, set(_run("apt-mark", *_options(lists), "showhold").split()))


def parse_plan(plan: str, held: set[str]) -> list[dict[str, Any]]:
    found = {}
    for name, installed, candidate, sources in _INSTALL.findall(plan):
        is_minor = bool(_POSTGRESQL.fullmatch(name)) and "pgdg" in f"{candidate} {sources}"
        found[name] = {
            "name": name,
            "installed": installed,
            "candidate": candidate,
            "security": is_minor or "-security" in sources.lower(),
            "held": name in held,
        }
    return [found[name] for name in sorted(found)]


def reboot(root: Path = ROOT, running: str = "") -> list[str]:
    """Return the reasons for a reboot. Debian sets the flag file only if unattended-upgrades is installed."""
    running, reasons = running or os.uname().release, []
    kernels = [path.name.removeprefix("vmlinuz-") for path in (root / "boot").glob("vmlinuz-*")]
    newest = max(kernels, key=_kernel_version, default=running)
    if _kernel_version(newest) > _kernel_version(running):
        reasons.append(f"kernel {newest} is installed, and {running} is running")
    if (root / "run/reboot-required").exists():
        names = sorted(set(_read(root / "run/reboot-required.pkgs").decode(errors="replace").split()))
        reasons.append(f"required by {', '.join(names) or 'a package'}")
    return reasons


def _kernel_version(release: str) -> list[int]:
    """Return the numbers of a release such as 6.12.43+deb13-cloud-amd64, without those of its flavour."""
    return [int(number) for number in re.findall(r"\d+", re.sub(r"(-[a-z][a-z0-9]*)+$", "", release))]


def restart(root: Path = ROOT) -> list[str]:
    """Return the services that run a replaced program or library; `init.scope` is systemd. Needs root.

    An SSH session or a cron job does not count: it outlives a restart, which would therefore stay due.
    """
    units = set()
    for process in (root / "proc").glob("[0-9]*"):
        unit = re.search(
            rb"^0::/(?:system\.slice/(?:[^/\n]+\.slice/)*([^/\n]+\.service)|(init\.scope))",
            _read(process / "cgroup"),
            re.MULTILINE,
        )
        name = (unit[1] or unit[2]).decode() if unit else ""
        is_stale = name and name not in units and _REPLACED.search(_read(process / "maps"))
        if is_stale and not _is_session(process.name, name):
            units.add(name)
    return sorted(units)


def _is_session(pid: str, unit: str) -> bool:
    return unit in START_SESSIONS and _main_pid(unit) not in ("", "0", pid)


def _main_pid(unit: str) -> str:
    """Empty if systemd does not answer."""
    try:
        return programs.run(("systemctl", "show", "-P", "MainPID", unit), timeout_s=SYSTEMD_S).out.strip()
    except (OSError, programs.TookTooLong):
        return ""


def refresh(lists: Path | None = None) -> None:
    """Download the package lists of every source. Raises Failure if any of them fails."""
    if lists is not None:
        (lists / "partial").mkdir(parents=True, exist_ok=True)
    _run("apt-get", *_options(lists), "--quiet", "--error-on=any", "update")


def _options(lists: Path | None) -> list[str]:
    """Return the options with which apt uses other lists, and leaves the system's locks and caches alone."""
    own = (f"Dir::State::Lists={lists}", "Dir::Cache::pkgcache=", "Dir::Cache::srcpkgcache=")
    return [f"--option={option}" for option in (*own, "Acquire::Languages=none")] if lists else []


def _run(*argv: str) -> str:
    try:
        done = programs.run(argv, env=os.environ | {"LC_ALL": "C"}, timeout_s=APT_S)  # with the host's proxy
    except (OSError, programs.TookTooLong) as error:
        done = programs.Finished(1, "", str(error))
    if not done.ok:
        hint = "Run `apt-get update` and `apt-get check`, and fix what they report."
        raise Failure("AptFailed", f"{argv[0]} {argv[-1]}: {done.err.strip()}", hint)
    return done.out


def _read(path: Path) -> bytes:
    try:
        return path.read_bytes()
    except OSError:  # the file is optional, or its process has exited
        return b""


def _boot_id() -> str:
    return _read(ROOT / "proc/sys/kernel/random/boot_id").decode().strip()


# The report of the timer


def report(
    pending: list[dict[str, Any]], before: Mapping[str, Any], now: float, *, refreshed: bool
) -> dict[str, Any]:
    """Return the next report. A security update keeps its first `since`, also if a newer one replaces it."""
    since = {package["name"]: package.get("since", now) for package in before.get("packages", ())}
    return {
        "checked_at": now,
        "first_checked_at": before.get("first_checked_at", now),
        "lists_refreshed_at": now if refreshed else before.get("lists_refreshed_at"),
        "packages": [p | {"since": since.get(p["name"], now)} if p["security"] else p for p in pending],
        "boot_id": _boot_id(),
        "reboot": reboot(),
        "restart": restart(),
    }


def summary(found: Mapping[str, Any]) -> dict[str, Any]:
    """Reduce a report to what `status`, the alerts and the metrics show. A boot settles what was running."""
    security = [package for package in found["packages"] if package["security"]]
    same_boot = found["boot_id"] == _boot_id()
    return {
        **{key: found[key] for key in ("checked_at", "first_checked_at", "lists_refreshed_at")},
        "security": [package["name"] for package in security],
        "security_since": min((package["since"] for package in security), default=None),
        "other": [package["name"] for package in found["packages"] if not package["security"]],
        "reboot": found["reboot"] if same_boot else [],
        "restart": found["restart"] if same_boot else [],
    }


def read(directory: Path = DIRECTORY) -> dict[str, Any] | None:
    """Return the summary of the last check: empty if there was none yet, None if it is unreadable."""
    try:
        return summary(json.loads((directory / REPORT).read_text()))
    except FileNotFoundError:
        return {}
    except (OSError, ValueError, KeyError, TypeError):
        return None


def exposition(due: Mapping[str, Any]) -> str:
    """Return a summary in Prometheus's text format."""
    gauges = (
        ("security_pending", "Packages with a pending security update", len(due["security"])),
        ("other_pending", "Packages with another pending update", len(due["other"])),
        (
            "security_since_timestamp_seconds",
            "When the oldest pending security update was first seen; 0 if there is none",
            due["security_since"] or 0,
        ),
        ("reboot_due", "1 if an installed update needs a reboot", int(bool(due["reboot"]))),
        ("restarts_due", "Services that still run a replaced program or library", len(due["restart"])),
        (
            "lists_timestamp_seconds",
            "When the package lists were last refreshed; if never, the time of the first attempt",
            due["lists_refreshed_at"] or due["first_checked_at"],
        ),
    )
    return "".join(
        f"# HELP primacy_updates_{name} {meaning}\n# TYPE primacy_updates_{name} gauge\n"
        f"primacy_updates_{name} {value}\n"
        for name, meaning, value in gauges
    )


def check(directory: Path) -> None:
    """Write the report and the metrics. Raises Failure, after writing them if only the refresh failed."""
    lists, failure = directory / "lists", None
    before = json.loads((directory / REPORT).read_text()) if read(directory) else {}
    try:
        refresh(lists)
    except Failure as error:
        failure = error
    has_lists = failure is None or before.get("lists_refreshed_at")  # empty lists would show no updates
    found = report(packages(lists if has_lists else None), before, time.time(), refreshed=failure is None)
    for name, text in ((REPORT, json.dumps(found)), (METRICS, exposition(summary(found)))):
        write_durably(directory / name, text, mode=0o644)
    if failure is not None:
        raise failure


def main() -> None:
    parser = argparse.ArgumentParser(description="Print what is due on this host, as JSON.")
    parser.add_argument("--refresh", action="store_true", help="run `apt-get update` first")
    parser.add_argument(
        "--write",
        metavar="DIRECTORY",
        type=Path,
        help="refresh a copy of the package lists in DIRECTORY, and write the report there instead",
    )
    args = parser.parse_args()
    try:
        if args.write:
            check(args.write.absolute())
            return
        if args.refresh:
            refresh()
        print(json.dumps(report(packages(), {}, time.time(), refreshed=args.refresh)))
    except Failure as error:
        sys.exit(str(error))
