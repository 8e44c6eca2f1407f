"""The steps of `update.yml` and `restart.yml` on one host.

Each step can be repeated. From the first change until the host has been verified, `unfinished.json` records
what ran and what was held before, so that a later run judges the host by the same standard.
"""

from __future__ import annotations

import fcntl
import json
import signal
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass, field
from fnmatch import fnmatch
from itertools import takewhile
from pathlib import Path
from typing import Any

from ...common.errors import Failure
from ...common.files import write_durably
from ...common.wait import wait_until
from .. import collations, service
from ..system import PACEMAKER, POSTGRES, is_active, must, run, systemctl
from . import minor, packages, services, slots
from . import pending as updates
from .packages import STATE
from .services import POOLERS, Server

PLAN, UNFINISHED, POOLS = STATE / "plan.json", STATE / "unfinished.json", STATE / "resize-pools"
# What the roles hold on a database node. Any other hold is the user's.
OURS = ("postgresql-[1-9][0-9]", "postgresql-client-[1-9][0-9]", "postgresql-common", "corosync", "pacemaker")
SCRATCH = "/var/tmp"  # noqa: S108  # the lists and caches take 260 MiB, and /tmp may be in memory
SYSTEMD = "init.scope"
RECOVERY_S = 1800.0

Result = dict[str, Any]


@dataclass(frozen=True, slots=True)
class Request:
    """The request that `roles/update/vars/main.yml` sends."""

    step: str
    check: bool
    packages: str  # all, security or none
    exclude: list[str]
    reboot: bool
    postgres: dict[str, Any] | None  # `bin_dir` and `port`, on a database node
    alone: bool  # the only node, or the only pool host
    pool_port: int
    pool_wait_s: float
    accept_collations: bool
    accept_plugins: bool = False
    lower: bool = False  # the primary has lowered its settings, so a standby can follow
    logical_slots: list[slots.Slot] = field(default_factory=list)  # of any node, to be checked on this one

    @property
    def server(self) -> Server | None:
        return Server(**self.postgres) if self.postgres else None


def _read(path: Path) -> Result:
    return dict(json.loads(path.read_text())) if path.exists() else {}


def _our_holds(request: Request) -> set[str]:
    found = {
        name for name in packages.held() if request.postgres and any(fnmatch(name, ours) for ours in OURS)
    }
    return found | set(_read(UNFINISHED).get("holds", ()))


def _restarts() -> tuple[list[str], list[str]]:
    """Return the reasons for a reboot, and the services that a restart is enough for."""
    stale = set(updates.restart())
    reasons, units = updates.reboot(), [SYSTEMD] if SYSTEMD in stale else []
    for unit in (one for one in services.running() if one["Id"] in stale):
        refuses = "yes" in (unit["RefuseManualStop"], unit["RefuseManualStart"])
        if refuses or services.ONLY_BY_REBOOT.match(unit["Id"]):
            reasons.append(f"{unit['Id']} uses replaced files")
        else:
            units.append(unit["Id"])
    return reasons, sorted(units)


def _describe(request: Request, found: Result) -> Iterator[str]:
    if found["unfinished"]:
        yield "finish an interrupted update"
    if found["minor"]:
        yield f"update {found['minor']}"
    for name, one in found["packages"].items():
        yield f"install {name} {one['version']} ({one['installed'] or 'new'})"
    for reason in found["reboot"]:
        yield f"reboot{'' if request.reboot else ' (not with update_reboot=false)'}: {reason}"
    yield from (f"restart {unit}" for unit in found["restart"])
    yield from (f"restart PostgreSQL for {name}" for name in found["settings"])
    yield from (f"restart PostgreSQL, the primary first, to lower {name}" for name in found["lower"])


def _minor_update(server: Server, planned: packages.Plan) -> str:
    """Compare the running version with the planned one, or with one that only waits for a restart."""
    installed = server.installed_version()
    major = "".join(takewhile(str.isdigit, installed))
    package = planned.get(f"postgresql-{major}", {"version": installed})
    return minor.describe(server.value("SHOW server_version") or installed, package["version"])


def inspect(request: Request, chosen: packages.Plan | None = None) -> Result:
    """Return what is due. Settings that were written but not loaded count, too."""
    server = request.server
    if server and not request.check:
        server.reload()
    settings, lower = server.pending() if server else ([], [])
    if "max_connections" in settings + lower and not request.check:
        POOLS.touch()
    reboot, units = _restarts()
    planned = _read(PLAN) if chosen is None else chosen
    found: Result = {
        "packages": planned,
        "minor": _minor_update(server, planned) if server else "",
        "unfinished": UNFINISHED.exists(),
        "reboot": reboot,
        "restart": units,
        "settings": settings,
        "lower": lower,
    }
    return found | {
        "due": bool(
            found["packages"] or found["unfinished"] or units or settings or (reboot and request.reboot)
        ),
        "lines": list(_describe(request, found)),
        "primary": bool(server and server.is_primary()),
        "pools": POOLS.exists(),
        "release": Path("/etc/debian_version").read_text().strip().partition(".")[0],
    }


def plan(request: Request) -> Result:
    """Choose the versions and download them. In check mode only the package lists change."""
    interrupted = packages.is_interrupted()
    if not request.check:
        PLAN.unlink(missing_ok=True)
        if interrupted:
            packages.complete()
        packages.hold(_read(UNFINISHED).get("holds", ()))
    chosen: packages.Plan = {}
    if request.packages != "none":
        packages.refresh()
        only = None if request.packages == "all" else [p["name"] for p in updates.packages() if p["security"]]
        with tempfile.TemporaryDirectory(prefix="primacy-update-", dir=SCRATCH) as scratch:
            place = Path(scratch) if request.check else STATE
            packages.keep_lists(place, [*packages.held() - _our_holds(request), *request.exclude])
            chosen = packages.choose(place, only)
    if not request.check:
        if chosen:
            packages.download(STATE, chosen)
        write_durably(PLAN, json.dumps(chosen), mode=0o644)

    found = inspect(request, chosen)
    server = request.server
    return found | {"logical_slots": slots.working(server) if server and found["minor"] else []}


def check_slots(request: Request) -> Result:
    """Fail if this node could not serve a slot. If that was accepted, return it as a warning."""
    server = request.server
    assert server, "only nodes have slots"
    problems = slots.problems(server, request.logical_slots)
    if not problems:
        return {"warning": ""}

    failure = Failure(
        "OutputPluginUnusable",
        f"with this node's new version of PostgreSQL, {'; '.join(problems.values())}.",
        "install a missing plugin through postgresql_extension_packages. To allow one, first finish with"
        " `primacy update -e update_accept_plugins=true`, because older versions lack the setting. Then add"
        f" it to {slots.SETTING} in postgresql_settings, and run `primacy apply --only settings`.",
    )
    if not request.accept_plugins:
        raise failure
    return {"warning": str(failure)}


def _begin(request: Request) -> Result:
    """Record the state before the update, unless an earlier run has."""
    server = request.server
    before = _read(UNFINISHED) or {
        "services": [unit["Id"] for unit in services.running()],
        "collations": server.collations() if server else {},
        "holds": sorted(_our_holds(request)),
    }
    write_durably(UNFINISHED, json.dumps(before), mode=0o644)
    return before


def _refuse_the_primary(request: Request) -> None:
    if request.server and not request.alone and request.server.is_primary():
        message = "this node became the primary during its update, so nothing was restarted."
        raise Failure("BecamePrimary", message, "repeat the command; it switches over first.")


def apply(request: Request) -> Result:
    """Install the plan and restart what needs it. The role reboots, or restarts an only node."""
    _refuse_the_primary(request)
    before, server = _begin(request), request.server
    if chosen := _read(PLAN):
        packages.install(STATE, chosen, before["holds"])
        PLAN.unlink()
    if server:
        hint = (
            "its Python or a library is broken. Run `primacy apply`, or reinstall python3, then repeat"
            " the command."
        )
        must("AgentBroken", hint, "failoverctl", "--version")
    reasons, units = _restarts()
    reboot = bool(reasons) and request.reboot
    if server:
        settings, lower = server.pending()
        units += [POSTGRES] if settings or (lower and request.lower) else []
    if any(is_active(unit) and (reboot or unit in units) for unit in POOLERS):
        # A drained node's pool endpoint has moved. The only node or pool host has nowhere to send clients.
        wait_s = 0 if request.alone else request.pool_wait_s
        services.await_pool_clients(request.pool_port, wait_s, refuse_new=not server and not request.alone)
    _refuse_the_primary(request)
    if server and request.lower:
        server.await_replay()
    # The only node of a standby cluster restarts like any standby.
    in_place = request.alone and POSTGRES in units and not (server and server.is_standby())
    if not reboot:
        _restart(request, set(units) - ({POSTGRES} if in_place else set()), set(before["services"]))
    return {"reboot": reboot, "in_place": in_place and not reboot}


def _restart(request: Request, units: set[str], ran: set[str]) -> None:
    """Restart `units`, and start those that an interrupted or failed run left stopped."""
    stopped = {u["Id"] for u in services.show(*ran) if u.get("UnitFileState") == "enabled"}
    stopped -= {unit["Id"] for unit in services.running()}
    if SYSTEMD in units:
        must("ServiceFailed", "see `journalctl` on this host.", "systemctl", "daemon-reexec")
    for unit in sorted((units | stopped) - {SYSTEMD, POSTGRES, *PACEMAKER}):
        systemctl("restart", unit)
    if request.pool_port and set(POOLERS) & ran:
        services.admit_pool_clients()
    stack = [unit for unit in PACEMAKER if unit in ran]
    if units & {*PACEMAKER}:
        for unit in reversed(stack):  # a clean exit is not fenced; Pacemaker stops PostgreSQL first
            systemctl("stop", unit)
    elif POSTGRES in units:
        systemctl("stop", POSTGRES)
    for unit in stack:
        systemctl("start", unit)


def verify(request: Request) -> Result:
    """Fail if the host is worse off than before its update."""
    before, server = _read(UNFINISHED), request.server
    services.require_running(before["services"])
    if packages.is_interrupted():
        raise Failure(
            "PackageFailed",
            "a package is not fully installed.",
            "see `dpkg --audit` on this host. Mend the package or wait for a newer one, then repeat"
            " the command.",
        )
    if request.reboot and (reasons := updates.reboot()):
        hint = "check which kernel the boot loader starts, or go on with -e update_reboot=false."
        raise Failure("RebootDidNotHelp", f"a reboot is still due: {'; '.join(reasons)}.", hint)
    if server:
        _await_start(server)
        _compare_collations(request, before["collations"], server.collations())
    return {}


def _await_start(server: Server) -> None:
    wait_until(server.answers, 2 * services.START_S)
    services.wait_for_start(lambda: server.answers() or not _is_starting(), RECOVERY_S)


def _is_starting() -> bool:
    return services.show(POSTGRES)[0]["ActiveState"] in ("activating", "active")


def _compare_collations(request: Request, before: dict[str, str], now: dict[str, str]) -> None:
    changed = collations.changes(before, now)
    if changed and not request.accept_collations:
        service.try_to_drain(may_block_commits=False)  # again, after a reboot
        raise Failure(
            "CollationChanged",
            f"the update changed the version of {changed}. Indexes on text may give wrong results"
            " on this node, so it stays drained.",
            "reinstall the previous libc6 or libicu here; or go on with -e update_accept_collations=true and"
            " then REINDEX (docs/how-to/update.md).",
        )


def finish(request: Request) -> Result:
    """End the update. The drain ends first: without the record, no later run would come back for it."""
    if request.postgres:
        service.undrain()
    UNFINISHED.unlink()
    packages.run("apt-get", "clean")
    run("systemctl", "start", "--no-block", "primacy-updates.service")  # so that status is up to date
    return {}


def restart(request: Request) -> Result:
    """Restart a standby, which its agent starts again. The role restarts an only node in place."""
    server = request.server
    assert server, "only nodes are restarted"
    if request.alone and not server.is_standby():
        return {"in_place": True}

    _refuse_the_primary(request)
    systemctl("stop", POSTGRES)
    _await_start(server)
    return {"in_place": False}


def in_place(request: Request) -> Result:
    """Restart the primary without a failover. An operator's pause stays."""
    server = request.server
    if not (server and server.is_primary()):
        raise Failure("PrimaryMoved", "this node is no longer the primary.", "repeat the command.")
    with service.paused():
        server.restart_primary()
    return {}


STEPS = {
    step.__name__: step for step in (plan, check_slots, inspect, apply, verify, finish, restart, in_place)
}


def run_step(**arguments: Any) -> Result:
    """Run a step to its end even if the controller goes away. The next run's first step waits for that."""
    request = Request(**arguments)
    signal.signal(signal.SIGHUP, lambda *_: None)
    if not request.check:
        STATE.mkdir(exist_ok=True)
    with Path("/run/primacy-update.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        return STEPS[request.step](request)
