"""Runs initdb, pg_upgrade and their servers, which listen only on a socket in the work directory."""

from __future__ import annotations

import contextlib
import os
import re
from collections.abc import Sequence
from pathlib import Path

import psycopg

from failover_agent.adapters.postgres.access import session
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.adapters.postgres.server import index_check
from failover_agent.adapters.postgres.server.settings import give_to_postgres
from failover_agent.adapters.postgres.upgrade import filtered_dump
from failover_agent.adapters.postgres.upgrade.workspace import Workspace, locations, remove_tree
from failover_agent.core.facts.indexes import UPGRADED
from failover_agent.errors import UpgradeFailed
from failover_agent.ports import Prepared
from primacy_base.common import (
    files,
    isolation,
    postgres_conf,
    postgres_versions,
    programs,
    progress,
    session_options,
)
from primacy_base.common.redaction.messages import without_quoted_values

PORT = 50432  # only names the socket
STALL_S = 300.0
# pg_ctl gives a server 60 s to start or stop, however well it advances. STALL_S ends one that hangs.
PG_CTL_TIMEOUT_S = 7 * 86400
JOBS = min(8, max(2, os.cpu_count() or 1))
REPORT_LINES = 20
# pg_dump needs memory for every table and large object. The kernel must kill it before the agent, whose
# protection it would inherit, and before a client's backend, which would restart the live server.
EXPENDABLE = ("choom", "--adjust=1000", "--")

# The servers read the cluster's configuration, for the sake of extensions, wal_level and the limits. These
# settings go on the command line, with those of `isolation`.
_SERVER = {
    # Nothing but pg_upgrade may write: the standbys' files must stay equal to the primary's.
    "max_worker_processes": "0",
    "autovacuum": "off",
    # No agent takes part, and no WAL that the archive or a standby still needs is removed.
    "restore_command": "",
    "wal_keep_size": "1000000",
    "max_slot_wal_keep_size": "-1",
    # Quick, also in the agent's sandbox.
    "shared_buffers": "128MB",
    "jit": "off",
    "ssl": "off",
    "log_statement": "none",
    "log_min_duration_statement": "-1",
}
_SERVER_SINCE_17 = {"event_triggers": "off", "transaction_timeout": "0"}
# pg_upgrade restores ALTER ROLE and ALTER DATABASE before the schema. A dump has its database's encoding.
PGOPTIONS = session_options.options({"session_preload_libraries": "", "client_encoding": None})
_TEMPLATE = """
SELECT to_jsonb(d), pg_encoding_to_char(encoding), pg_get_userbyid(10), bytes_per_wal_segment,
       data_page_checksum_version
  FROM pg_database d, pg_control_init() WHERE datname = 'template0'
"""


def staged(plan: PostgresPlan, path: Path) -> Path:
    """Return the new version's copy of a file, or the file itself if the playbook has staged none."""
    copy = plan.state_dir / "upgrade/files" / path.relative_to("/")
    return copy if copy.exists() else path


def run(plan: PostgresPlan, argv: Sequence[str], *, as_root: bool = False, stdin: str = "") -> str:
    """Run a program, and return its output."""
    user = None if as_root else plan.user
    done = programs.run(argv, timeout_s=programs.Stall(STALL_S), user=user, stdin=stdin)
    if not done.ok:
        raise UpgradeFailed(
            f"{Path(argv[0]).name}: {done.error_line()}",
            hint="Correct what the program reports, and run the upgrade again.",
        )
    return done.out


def control(plan: PostgresPlan, bin_dir: Path, data_dir: Path) -> dict[str, str]:
    """Return pg_controldata's lines by their labels. Raises UpgradeFailed, also if the file is damaged."""
    argv = (str(bin_dir / "pg_controldata"), "-D", str(data_dir))
    done = programs.run(argv, timeout_s=programs.Stall(STALL_S))
    if not done.ok or postgres_versions.reports_damage(done.err + done.out):
        raise UpgradeFailed(
            f"pg_controldata cannot read {data_dir} on {plan.node}: {done.error_line()}",
            hint="Correct what the program reports, and run the upgrade again.",
        )
    lines = (line.partition(":") for line in done.out.splitlines())
    return {label: value.strip() for label, _, value in lines}


def sync(plan: PostgresPlan, data_dir: Path) -> None:
    """Flush each file system once. Unlike an fsync per file, this costs nothing for linked files."""
    by_device = {path.stat().st_dev: str(path) for path in (data_dir, *locations(data_dir))}
    run(plan, ("sync", "--file-system", *by_device.values()), as_root=True)


def initdb_command(plan: PostgresPlan, prepared: Prepared) -> tuple[list[str], str]:
    """Return the initdb command for a cluster like the running one, less --pgdata, and its superuser."""
    try:
        with contextlib.closing(session.connect(plan, "upgrade", connect_timeout_s=5)) as connection:
            template, encoding, superuser, segment_bytes, checksums = connection.execute(
                _TEMPLATE
            ).fetchall()[0]
    except psycopg.Error as error:
        raise UpgradeFailed(
            f"cannot read the locale of PostgreSQL on {plan.node}: {str(error).strip()}",
            hint="The server must be running: check `primacy status`.",
        ) from error
    argv = [
        str(prepared.bin_dir / "initdb"),
        f"--username={superuser}",
        f"--encoding={encoding}",
        f"--locale={template['datctype']}",
        f"--lc-collate={template['datcollate']}",
        f"--wal-segsize={segment_bytes >> 20}",
        "--auth-local=peer",
        "--auth-host=scram-sha-256",
        "--no-sync",
    ]
    if provider := {"i": "icu", "b": "builtin"}.get(template.get("datlocprovider")):
        locale = template.get("datlocale") or template["daticulocale"]
        argv += [f"--locale-provider={provider}", f"--{provider}-locale={locale}"]
    if rules := template.get("daticurules"):
        argv.append(f"--icu-rules={rules}")
    if checksums:
        argv.append("--data-checksums")
    elif prepared.to_version >= 18:  # where they are the default
        argv.append("--no-data-checksums")
    return argv, superuser


def mark_indexes(plan: PostgresPlan, bin_dir: Path, data_dir: Path) -> None:
    """Keep the new version's gates closed until its indexes are checked (I1). pg_upgrade keeps the mark."""
    argv = (
        str(bin_dir / "postgres"),
        "--single",
        "-F",
        "-c",
        "exit_on_error=on",
        "-D",
        str(data_dir),
        "postgres",
    )
    run(plan, argv, stdin=f"{index_check.marking(UPGRADED)}\n")


def _configure(work: Workspace, name: str, source: Path, data_dir: Path) -> Path:
    """Write a configuration directory for a private server, and return it."""
    directory = work.make(work.path / name)
    hba = directory / "pg_hba.conf"
    ident = directory / "pg_ident.conf"
    own = {
        "data_directory": data_dir,
        "hba_file": hba,
        "ident_file": ident,
        "unix_socket_directories": work.path,
    }
    lines = "".join(postgres_conf.line(setting, value) for setting, value in own.items())
    for path, text in (
        (directory / "postgresql.conf", f"{source.read_text()}\n{lines}"),
        (hba, "local all all trust\n"),  # only root and PostgreSQL's user can enter the socket's directory
        (ident, ""),
    ):
        files.write_if_other(path, text, owner=work.plan.user)
    return directory


def _server_options(work: Workspace, version: int) -> str:
    """Return the options as pg_ctl passes them to a shell. `cluster_name` marks the server's processes."""
    settings = isolation.settings(version) | _SERVER | (_SERVER_SINCE_17 if version >= 17 else {})
    if version != work.plan.version:  # nothing reads the WAL of the restore, which could fill the volume
        settings["wal_keep_size"] = "0"
    mark = f"'{work.path}'" if re.fullmatch(r"[\w/. -]+", str(work.path)) else "upgrade"
    return " ".join(f"-c {name}={value}" for name, value in (settings | {"cluster_name": mark}).items())


def has_column_versions(bin_dir: Path) -> bool:
    """Return whether this minor release knows the column option pg_attver."""
    return filtered_dump.OPTION in (bin_dir / "pg_dump").read_bytes()


def upgrade_programs(plan: PostgresPlan, bin_dir: Path, below: Path) -> Path:
    """Return a directory of the new version's programs, with `filtered_dump` as pg_dump if needed."""
    if has_column_versions(bin_dir):
        return bin_dir
    directory = below / "bin"
    remove_tree(directory)
    directory.mkdir()
    for program in bin_dir.iterdir():
        if program.name != "pg_dump":
            (directory / program.name).symlink_to(program)
    script = f"#!/usr/bin/python3 -IS\n{Path(filtered_dump.__file__).read_text()}"
    files.write_durably(directory / "pg_dump", script, mode=0o700, owner=plan.user)
    give_to_postgres(plan, directory, 0o700)
    return directory


def pg_upgrade(work: Workspace, prepared: Prepared, superuser: str) -> None:
    """Run pg_upgrade --link, without a sync."""
    plan = work.plan
    old = _configure(work, "old", plan.config_file, plan.data_dir)
    new = _configure(work, "new", staged(plan, plan.config_file), prepared.data_dir)
    bin_dir = upgrade_programs(plan, prepared.bin_dir, work.path)
    output = prepared.data_dir / "pg_upgrade_output.d"
    argv = (
        *EXPENDABLE,
        *("env", f"--chdir={work.path}", str(prepared.bin_dir / "pg_upgrade"), "--link", f"--jobs={JOBS}"),
        *(f"--old-bindir={plan.bin_dir}", f"--old-datadir={old}", f"--old-port={plan.port}"),
        *(f"--new-bindir={bin_dir}", f"--new-datadir={new}", f"--new-port={PORT}"),
        f"--old-options={_server_options(work, plan.version)}",
        f"--new-options={_server_options(work, prepared.to_version)}",
        f"--socketdir={work.path}",
        f"--username={superuser}",
        *(("--no-sync",) if prepared.to_version >= 15 else ()),
    )
    servers = progress.Activity(work.server_processes)  # they leave pg_upgrade's session
    env = {"PGOPTIONS": PGOPTIONS, "PGCTLTIMEOUT": str(PG_CTL_TIMEOUT_S)}
    try:
        done = programs.run(argv, timeout_s=programs.Stall(STALL_S, [servers]), user=plan.user, env=env)
    finally:
        work.stop_programs()
    if not done.ok:
        logs = work.path / "logs"  # `undo` removes the new directory
        remove_tree(logs)
        if output.exists():
            output.rename(logs)
        raise UpgradeFailed(
            f"pg_upgrade failed: {_failure(done, logs)}".replace(str(output), str(logs)),
            hint=f"Correct this, and run the upgrade again. The logs are in {logs} on {plan.node}.",
        )


def _failure(done: programs.Finished, logs: Path) -> str:
    """Return what pg_upgrade printed after its last successful step, its reports, and its logs' errors."""
    output = re.split(r"(?m) ok$", done.out)[-1] + done.err
    lines = [" ".join(line.split()) for line in output.splitlines() if line.strip("-= ")][-REPORT_LINES:]
    for report in sorted(logs.glob("*/*.txt")):
        lines += report.read_text(errors="replace").splitlines()[:REPORT_LINES]
    errors = (line for log in sorted(logs.glob("*/log/*.log")) for line in _errors(log))
    lines += list(dict.fromkeys(errors))[:REPORT_LINES]
    return "\n".join(map(without_quoted_values, lines)) or f"exit status {done.status}"


def _errors(log: Path) -> list[str]:
    return re.findall(r"(?:ERROR|FATAL|PANIC): .*|unrecognized .*", log.read_text(errors="replace"))
