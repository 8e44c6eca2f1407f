"""Inspect this host's PostgreSQL, and report what prevents adopting it as a first node. Changes nothing."""

from __future__ import annotations

import contextlib
import json
import os
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from ..common import adopted_settings, postgres_versions, wal_senders
from ..common.errors import Failure
from ..common.programs import TookTooLong
from ..common.psql import psql
from . import collations, system
from .make_locales import plain

UNIT_OF_OURS = "primacy-postgresql.service"
# A standby does not start with lower values than its primary. These are the values that we set.
AT_LEAST = dict.fromkeys(wal_senders.SETTINGS, wal_senders.FOR_FEW_MEMBERS)
LOCALE_SETTINGS = ("lc_monetary", "lc_numeric", "lc_time")  # a server without their locale does not start
ON_EVERY_HOST = ("C", "POSIX", "C.UTF-8")
# An entry of pg_hba.conf restricts if it keeps out a remote client that has a role's password.
QUERY = f"""
with hba as (
 select trim(concat_ws(' ', type, array_to_string(database, ','), array_to_string(user_name, ','), address,
             netmask, auth_method)) as entry,
        type <> 'local' and address not in ('127.0.0.1', '::1', 'localhost') and database <> '{{replication}}'
        and (database <> '{{all}}' or user_name <> '{{all}}' or options::text like '%clientcert%'
             or auth_method not in ('scram-sha-256', 'md5', 'password', 'trust')) as restricts
 from pg_hba_file_rules)
select json_build_object(
 'settings', ({adopted_settings.CONFIGURED}),
 'superuser', (select count(*) from pg_roles where rolname = 'postgres' and rolsuper and rolcanlogin),
 'in_recovery', pg_is_in_recovery(),
 'logical_slots', (select coalesce(json_agg(slot_name), '[]') from pg_replication_slots
                   where slot_type = 'logical'),
 'locales', (select json_agg(distinct locale) from pg_database, unnest(array[datcollate, datctype]) locale),
 'md5_roles', (select coalesce(json_agg(rolname), '[]') from pg_authid where rolpassword like 'md5%'),
 'hba', (select coalesce(json_agg(entry), '[]') from hba),
 'hba_restrictions', (select coalesce(json_agg(entry), '[]') from hba
                      where restricts and current_setting('hba_file') not like '/etc/primacy/%'))
"""  # noqa: S608  # of constants


def control_of(path: Path, bin_dir: str) -> dict[str, str]:
    """Return pg_controldata's fields; empty if there is no readable data directory."""
    if not (path / "PG_VERSION").exists():
        return {}
    done = system.run(f"{bin_dir}/pg_controldata", "-D", str(path))
    if not done.ok or postgres_versions.reports_damage(done.err + done.out):
        return {}
    lines = (line.partition(":") for line in done.out.splitlines())
    return {key.strip(): value.strip() for key, _, value in lines}


def data_at(path: Path, bin_dir: str) -> dict[str, Any] | None:
    """Describe the data directory at `path`, or return None if there is none."""
    version = path / "PG_VERSION"
    if not version.exists():
        return None
    control = control_of(path, bin_dir)
    tablespaces = path / "pg_tblspc"
    return {
        "path": str(path),
        "version": version.read_text().strip(),
        "readable": bool(control),
        "system_identifier": control.get("Database system identifier", ""),
        "state": control.get("Database cluster state", ""),
        "wal_level": control.get("wal_level setting", ""),
        "wal_log_hints": control.get("wal_log_hints setting", "") == "on",
        "checksums": control.get("Data page checksum version", "0") != "0",
        "standby": (path / "standby.signal").exists(),
        "tablespaces": sorted(str(p.readlink()) for p in tablespaces.iterdir())
        if tablespaces.is_dir()
        else [],
        "owner": version.owner(),
    }


def servers() -> Iterator[dict[str, Any]]:
    """Yield the postmasters outside our unit. A postmaster's working directory is its data directory."""
    for process in Path("/proc").iterdir():
        if not process.name.isdigit():
            continue
        try:
            argv = (process / "cmdline").read_bytes().split(b"\0")
            data_dir = str((process / "cwd").readlink())
            pid_file = Path(data_dir, "postmaster.pid").read_text().splitlines()
            control_group = (process / "cgroup").read_text()
        except OSError:
            continue
        if not argv[0].endswith((b"/postgres", b"/postmaster")) or pid_file[0] != process.name:
            continue
        units = re.findall(r"([^/\n]+\.service)", control_group)
        if UNIT_OF_OURS not in units:
            unit = units[-1] if units else ""
            yield {
                "pid": int(process.name),
                "data_dir": data_dir,
                "unit": unit,
                "port": pid_file[3],
                "socket": pid_file[4],
            }


def query(server: dict[str, Any], owner: str, bin_dir: str) -> dict[str, Any]:
    """Query the running server for its settings and roles; empty if it does not respond."""
    port, socket_dir = int(server["port"]), server["socket"]
    try:
        done = psql(QUERY, port=port, socket_dir=socket_dir, bin_dir=bin_dir, user=owner, timeout_s=20)
    except TookTooLong:
        return {}
    if not done.ok:
        return {}

    facts = dict(json.loads(done.out))
    with contextlib.suppress(Failure, TookTooLong):  # then only the databases' own locales are checked
        in_use = collations.read(port, bin_dir, socket_dir)["collations"]
        facts["locales"] += [one["locale"] for one in in_use if one["provider"] == collations.LIBC]
    return facts


Check = tuple[bool, str, str]  # failed, problem, remedy


def problems(
    request: dict[str, Any], data: dict[str, Any] | None, run: dict[str, Any] | None, facts: dict[str, Any]
) -> list[dict[str, str]]:
    """Return every obstacle to adoption, so that all are reported before anything is changed."""
    if data is None:
        nothing = f"there is no data directory at {request['path']}"
        return [{"what": nothing, "remedy": "set postgresql_adopt_data_dir to the one to adopt"}]
    checks = of_directory(request, data)
    if not request["begun"]:  # otherwise these checks ran before the server was stopped
        checks += [*of_data(request, data, facts), *(of_server(request, run, facts) if run else NOT_RUNNING)]
    return [{"what": what, "remedy": remedy} for wrong, what, remedy in checks if wrong]


def of_directory(request: dict[str, Any], data: dict[str, Any]) -> list[Check]:
    version = f"it is PostgreSQL {data['version']}, but the cluster uses {request['version']}"
    upgrade = "pg_upgrade it first, or set postgresql_version"
    unread = f"run pg_controldata -D {data['path']}"
    return [
        (data["version"] != str(request["version"]), version, upgrade),
        (not data["readable"], "its control file cannot be read", unread),
    ]


def is_below(path: str, folders: list[str]) -> bool:
    return any(Path(path).is_relative_to(folder) for folder in folders)


def of_data(request: dict[str, Any], data: dict[str, Any], facts: dict[str, Any]) -> list[Check]:
    standby = data["standby"] or bool(facts.get("in_recovery"))
    level = f"wal_level is {data['wal_level']}"
    guarded = data["checksums"] or data["wal_log_hints"]
    hints = "set wal_log_hints = on and restart it, or stop it and run pg_checksums --enable"
    closed = [space for space in data["tablespaces"] if not is_below(space, request["writable_paths"])]
    spaces = f"PostgreSQL could not write to its tablespaces at {', '.join(closed)}"
    open_them = "add their directories to postgresql_writable_paths, and create them on every other node"
    return [
        (standby, "it is a standby", "promote it, or adopt its primary"),
        (data["wal_level"] not in ("replica", "logical"), level, "set wal_level = replica and restart it"),
        (not guarded, "it has neither data checksums nor wal_log_hints", hints),
        (bool(closed), spaces, open_them),
        (data["owner"] != "postgres", f"it belongs to {data['owner']}", "chown it to postgres"),
    ]


NOT_RUNNING: list[Check] = [(True, "it does not run, so its settings and roles cannot be read", "start it")]


def of_server(request: dict[str, Any], run: dict[str, Any], facts: dict[str, Any]) -> list[Check]:
    process = f"it runs as pid {run['pid']} under {run['unit'] or 'no unit'}"
    stop = "set postgresql_adopt_stop: true to have it stopped through its own unit"
    refuses = f"it (pid {run['pid']}) does not accept the superuser postgres on its socket in {run['socket']}"
    admit = "add `local all postgres peer` to pg_hba.conf, and create the role if it is missing"
    slots = ", ".join(facts.get("logical_slots", []))
    preloaded = facts.get("settings", {}).get("shared_preload_libraries", "")
    bare = bool(preloaded) and not request["extension_packages"]
    packages = "add their packages to postgresql_extension_packages"
    locales = ", ".join(undeclared_locales(request["locales"], facts))
    declare = "declare a database with each of them in postgresql_databases, so that every node generates it"
    return [
        (not request["stop"], process, stop),
        (not facts or not facts["superuser"], refuses, admit),
        (bool(slots), f"it has the logical slots {slots}, which are not carried over", "drop them"),
        (bare, f"it preloads {preloaded}, which the standbys need, too", packages),
        (bool(locales), f"it uses the locales {locales}, which the standbys need, too", declare),
    ]


def undeclared_locales(declared: list[str], facts: dict[str, Any]) -> list[str]:
    """Return the C library's locales that the server uses, and that the other nodes would lack."""
    settings = facts.get("settings", {})
    used = [*facts.get("locales", []), *(settings[name] for name in LOCALE_SETTINGS if settings.get(name))]
    available = {plain(name) for name in (*declared, *ON_EVERY_HOST)}
    return sorted({plain(name): name for name in used if plain(name) not in available}.values())


def carried(settings: dict[str, str], ours: list[str]) -> dict[str, str]:
    """Return the old server's settings that apply to every node of the cluster."""
    return {
        name: value
        for name, value in sorted(settings.items())
        if name not in ours and adopted_settings.is_carried(name, value) and int_or_more(name, value)
    }


def int_or_more(name: str, value: str) -> bool:
    return name not in AT_LEAST or int(value) > AT_LEAST[name]


def has_unfinished_restore(path: Path) -> bool:
    """True if a restore into `path` has begun, and has not verified or masked its data."""
    work = path.with_name(f"{path.name}.restoring")
    return work.is_dir() and not (work / "result.json").exists()


def inspect(**request: Any) -> dict[str, Any]:
    """Take the arguments of roles/adopt/tasks/main.yml.

    In the result, `data` is the data directory or None, `servers` are the postmasters outside our unit, and
    `agent` is true if an agent was installed here before.
    """
    path = Path(request["path"])
    data = data_at(path, request["bin_dir"])
    running = list(servers())
    run = next(
        (s for s in running if data and os.path.realpath(s["data_dir"]) == os.path.realpath(path)), None
    )
    facts = query(run, data["owner"], request["bin_dir"]) if run and data else {}
    return {
        "data": data,
        "servers": running,
        "run": run,
        "settings": carried(facts.get("settings", {}), request["settings_of_ours"]),
        "hba": facts.get("hba", []),
        "hba_restrictions": facts.get("hba_restrictions", []),
        "md5_roles": facts.get("md5_roles", []),
        "problems": problems(request, data, run, facts),
        "has_unfinished_restore": has_unfinished_restore(path),
        "agent": Path("/opt/failover-agent/current").exists(),
    }
