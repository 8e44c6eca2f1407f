"""Chooses, downloads and installs package updates without starting or stopping a service.

The plan is made from a private copy of the package lists, so a later `apt-get update` changes no version.
"""

from __future__ import annotations

import contextlib
import os
import re
import shutil
from collections.abc import Collection, Iterator, Mapping
from functools import partial
from pathlib import Path

from ...common import programs
from ...common.errors import Failure
from ...common.files import write_durably
from ...common.wait import poll
from .. import system

STATE = Path("/var/lib/primacy-update")
LISTS = Path("/var/lib/apt/lists")
POLICY = Path("/usr/sbin/policy-rc.d")
LOCK_S = 600.0
ENVIRONMENT = {
    "LC_ALL": "C",
    "DEBIAN_FRONTEND": "noninteractive",
    "APT_LISTCHANGES_FRONTEND": "none",
    "NEEDRESTART_SUSPEND": "1",
    "UCF_FORCE_CONFFOLD": "1",
    "PRIMACY_UPDATE": "1",
}
KEEP_CONFFILES = ("--force-confdef", "--force-confold")
# It denies only the package scripts that we run, so it is harmless if a crash leaves it behind.
POLICY_TEXT = """#!/bin/sh
# Written by Primacy's update.yml, which restarts services itself.
[ -z "$PRIMACY_UPDATE" ] || exit 101
[ ! -x "$0.primacy-kept" ] || exec "$0.primacy-kept" "$@"
"""
_LOCKED = re.compile("Could not get lock|Unable to acquire the dpkg|lock (was|is) locked by another process")
INSTALLS = re.compile(r"^Inst (\S+) (?:\[(\S+)\] )?\((\S+) ", re.MULTILINE)
_REMOVES = re.compile(r"^Remv (\S+)", re.MULTILINE)

Plan = Mapping[str, Mapping[str, str]]  # by package: `installed` (empty for a new one) and `version`


def run(*argv: str) -> programs.Finished:
    """Run apt or dpkg, and again while another one has their lock. They may need the host's proxy."""
    for _ in poll(LOCK_S, 1):
        done = programs.run(argv, env=os.environ | ENVIRONMENT, timeout_s=programs.Stall(system.STALLED_S))
        if done.ok or not _LOCKED.search(done.err):
            break
    return done


must = partial(system.must, run=run)


def held() -> set[str]:
    return set(run("apt-mark", "showhold").out.split())


def hold(names: Collection[str]) -> None:
    if missing := sorted(set(names) - held()):
        must("HoldFailed", "run `apt-mark hold` for them.", "apt-mark", "hold", *missing)


def refresh() -> None:
    hint = "check this host's egress and /etc/apt/sources.list.d. Nothing was installed."
    must("PackageListsUnavailable", hint, "apt-get", "update", "--error-on=any")


def keep_lists(place: Path, frozen: Collection[str]) -> None:
    """Copy the package lists to `place`, and pin the packages `frozen` to their installed versions there."""
    shutil.rmtree(place / "lists", ignore_errors=True)
    shutil.copytree(LISTS, place / "lists", ignore=shutil.ignore_patterns("partial", "lock", "auxfiles"))
    (place / "lists/partial").mkdir()
    shown = "-f=${db:Status-Status} ${binary:Package} ${Version}\n"
    rows = run("dpkg-query", "-W", shown, "--", *frozen).out.splitlines() if frozen else []
    pins = [
        f"Package: {name}\nPin: version {version}\nPin-Priority: 1001\n\n"
        for status, name, version in (row.split(" ") for row in rows)
        if status not in ("not-installed", "config-files")
    ]
    own = Path("/etc/apt/preferences")  # which this file stands in for
    (place / "preferences").write_text("".join(pins) + (own.read_text() if own.exists() else ""))


def _apt(place: Path) -> tuple[str, ...]:
    options = (
        f"Dir::State::Lists={place}/lists",
        f"Dir::Etc::Preferences={place}/preferences",
        f"Dir::Cache::pkgcache={place}/pkgcache.bin",
        f"Dir::Cache::srcpkgcache={place}/srcpkgcache.bin",
        "APT::Get::AutomaticRemove=false",
        *(f"Dpkg::Options::={option}" for option in KEEP_CONFFILES),
    )
    flags = ("--yes", "--quiet", "--no-install-recommends", "--ignore-hold", "--allow-change-held-packages")
    return ("apt-get", *flags, *(f"-o{option}" for option in options))


def _install(plan: Plan) -> tuple[str, ...]:
    """Return apt-get's arguments. New packages are left to it, so that they stay marked as automatic."""
    exact = (f"{name}={one['version']}" for name, one in plan.items() if one["installed"])
    return ("install", "--only-upgrade", "--no-remove", *exact)


def parse(simulated: str) -> Plan:
    """Read the plan from the output of `apt-get --simulate`. Raises Failure if it is more than an update."""
    plan = {name: {"installed": old, "version": new} for name, old, new in INSTALLS.findall(simulated)}
    if removed := _REMOVES.findall(simulated):
        raise Failure("UpdateRemoves", f"apt would remove {', '.join(removed)}.", "see `apt-get check`.")
    python = plan.get("python3", {"installed": "", "version": ""})
    if python["installed"].split(".")[:2] != python["version"].split(".")[:2]:
        raise Failure(
            "ReleaseUpgrade",
            f"python3 would go from {python['installed']} to {python['version']}, which would break Primacy's"
            " virtual environments.",
            "remove the newer Debian release from apt's sources; to change the release, use"
            " `primacy replace`.",
        )
    return plan


def choose(place: Path, only: Collection[str] | None) -> Plan:
    """Return the updates, or those of the packages `only` with what they need."""
    hint = "run `apt-get check` on this host. Nothing was installed."
    simulate = ("UpdateUnresolvable", hint, *_apt(place), "--simulate")
    plan = parse(must(*simulate, "upgrade", "--with-new-pkgs", *_repair(place)))
    if only is None:
        return plan
    wanted = {name: one for name, one in plan.items() if name in only}
    return parse(must(*simulate, *_install(wanted), *_repair(place))) if wanted else {}


def _repair(place: Path) -> tuple[str, ...]:
    """Return the option that completes dependencies which an interrupted run left unmet, if there are any."""
    broken = is_interrupted() and not run(*_apt(place), "--simulate", "check").ok
    return ("--fix-broken",) if broken else ()


def download(place: Path, plan: Plan) -> None:
    hint = "check this host's egress and the space in /var/cache/apt. Nothing was installed."
    must("DownloadFailed", hint, *_apt(place), "--download-only", *_install(plan), *_repair(place))


def is_interrupted() -> bool:
    """True if dpkg has left a package half installed or unconfigured."""
    states = run("dpkg-query", "-W", "-f=${db:Status-Status}\n").out.split()
    journal = any(file.name.isdigit() for file in Path("/var/lib/dpkg/updates").iterdir())
    return journal or not {*states} <= {"installed", "config-files", "not-installed"}


def complete() -> None:
    """Configure what dpkg left unconfigured. A package that fails again may have a fix among the updates."""
    with no_restarts():
        run("dpkg", *KEEP_CONFFILES, "--configure", "--pending")


def install(place: Path, plan: Plan, holds: Collection[str]) -> None:
    """Install the downloaded plan. dpkg forgets that it held a package, so `holds` are set again."""
    hint = (
        "see /var/log/apt/term.log on this host. Mend the package or wait for a newer one, then repeat"
        " the command."
    )
    try:
        with no_restarts():
            must("PackageFailed", hint, *_apt(place), *_install(plan), *_repair(place))
    finally:
        hold(holds)


@contextlib.contextmanager
def no_restarts(policy: Path = POLICY) -> Iterator[None]:
    """Keep package scripts from starting or stopping services, and put the host's own policy back."""
    kept = policy.with_name(policy.name + ".primacy-kept")
    if policy.exists() and policy.read_bytes() != POLICY_TEXT.encode():
        policy.replace(kept)
    write_durably(policy, POLICY_TEXT, mode=0o755)
    try:
        yield
    finally:
        if kept.exists():
            kept.replace(policy)
        else:
            policy.unlink()
