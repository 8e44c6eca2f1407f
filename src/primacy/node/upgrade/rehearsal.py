"""Runs pg_upgrade's own checks, and then what they leave out: the dump and restore of every schema.

Most upgrades that fail after `--check` has passed fail in that restore: on a view or a grant that names a
changed system catalog, an aggregate over a changed function, or an extension that cannot be restored.
"""

from __future__ import annotations

import re
import shlex
import time
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from psycopg.conninfo import make_conninfo

from failover_agent.adapters.postgres.plan import SUPERUSER, PostgresPlan
from failover_agent.adapters.postgres.upgrade import filtered_dump, tools
from failover_agent.adapters.postgres.upgrade.tools import JOBS, PGOPTIONS
from primacy.node import databases
from primacy.node.upgrade.catalogs import quoted
from primacy.node.upgrade.findings import Finding, listed, one_line, refusal, warning
from primacy.node.upgrade.scratch import Scratch
from primacy.node.upgrade.target import KEEPS_STATISTICS
from primacy_base.common.programs import Finished
from primacy_base.common.redaction.messages import without_quoted_values
from primacy_base.common.session_options import as_options

ERRORS_SHOWN = 10
LOCK_WAIT = "--lock-wait-timeout=10s"
# Without tablespaces, whose directories belong to the real upgrade.
DUMP = ("--quote-all-identifiers", "--binary-upgrade", "--no-tablespaces", "--no-sync", LOCK_WAIT)
WITH_STATISTICS = ("--no-data", "--sequence-data", "--statistics")
# pg_upgrade starts the old server if it finds it stopped. Only the agent may do that (N1).
NEVER_STARTS = "-c config_file=/nonexistent"
_BUILT_IN = ("template1", "postgres")  # the databases that initdb has created, and the restore replaces
# Complaints of pg_upgrade that another check reports with a better remedy.
_REPORTED_BY = {
    "prepared transactions": "prepared_transactions",
    "connection settings": "databases",
    "required libraries": "libraries",
    "logical replication slots": "slots",
    "subscription state": "subscriptions",
}


class Rehearsal:
    def __init__(self, old: PostgresPlan, scratch: Scratch, measured: dict[str, float]) -> None:
        self._old = old
        self._scratch = scratch
        self._measured = measured
        self._pg_dump = tools.upgrade_programs(old, scratch.plan.bin_dir, scratch.root) / "pg_dump"

    def pg_upgrade_check(self, settings: Mapping[str, object], refused: Collection[str]) -> Iterator[Finding]:
        """Run `pg_upgrade --check`. `refused` names the checks that have already refused something."""
        old = self._old
        new = self._scratch.plan
        began = time.monotonic()
        done = self._run(
            "pg_upgrade",
            *("--check", "--link", f"--username={SUPERUSER}", f"--socketdir={new.socket_dir}"),
            *(f"--old-bindir={old.bin_dir}", f"--old-datadir={old.data_dir}", f"--old-port={old.port}"),
            *(f"--new-bindir={new.bin_dir}", f"--new-datadir={new.data_dir}", f"--new-port={new.port}"),
            f"--new-options={shlex.join(self._scratch.options(settings))}",
            f"--old-options={NEVER_STARTS}",
            "--retain",  # or it removes the reports of its warnings
        )
        self._measured["check_s"] = time.monotonic() - began

        parts = re.split(r"^(?=Checking )", done.out + done.err, flags=re.MULTILINE)
        for part in parts:
            if re.match(r".*\bwarning$", part, re.MULTILINE):
                hint = "Affected indexes are rebuilt after the upgrade. Check the other objects yourself."
                yield warning("pg_upgrade", "pg_upgrade --check", self._with_reports(part), hint)

        title = parts[-1].partition("\n")[0]
        is_reported = any(phrase in title and check in refused for phrase, check in _REPORTED_BY.items())
        if not done.ok and not is_reported:
            hint = "Correct that and check again: pg_upgrade stops at its first complaint."
            yield refusal("pg_upgrade", "pg_upgrade --check", self._with_reports(parts[-1]), hint)

    def _with_reports(self, text: str) -> str:
        """Replace the paths of pg_upgrade's reports, which are about to be removed, with their contents."""
        for report in self._scratch.root.rglob("*.txt"):
            lines = report.read_text(errors="replace").splitlines()
            text = re.sub(rf"\S*\b{re.escape(report.name)}", listed(lines).replace("\\", r"\\"), text)
        return one_line(text.replace("Failure, exiting", ""))

    def schemas(self, earlier: Sequence[Finding]) -> Iterator[Finding]:
        """Dump and restore as pg_upgrade does, except that an error does not end the restore.

        Errors about a setting or a library that was refused `earlier` are not repeated.
        """
        # A name with a line break has been refused, and PostgreSQL 19 cannot create it.
        names = (name for name in databases.names(self._old) if not {"\n", "\r"} & set(name))
        numbered = list(enumerate(names))
        began_at = time.monotonic()
        roles_dump = self._dump_roles()
        dumps = _each(self._dump, numbered)
        self._measured["dump_s"] = time.monotonic() - began_at

        yield from _dump_failures("roles", roles_dump)
        for name, dump in dumps.items():
            yield from _dump_failures(f"database {quoted(name)}", dump)
        if not roles_dump.ok:
            return

        dumped = [
            (number, name) for number, name in numbered if dumps[name].status in (0, filtered_dump.REFUSED)
        ]
        reported = [finding.subject for finding in earlier if finding.subject]
        for where, restore in self._restore_all(dumped).items():
            yield from self._failures(where, restore, reported)

    def _dump_roles(self) -> Finished:
        source = f"--dbname={_conninfo(self._old, 'postgres')}"
        return self._run("pg_dumpall", *DUMP, "--globals-only", f"--file={self._file(-1)}", source)

    def _restore_all(self, dumped: Sequence[tuple[int, str]]) -> dict[str, Finished]:
        """Return the outcomes, by a description of what was restored."""
        began_at = time.monotonic()
        into = f"--dbname={_conninfo(self._scratch.plan, 'template1')}"
        roles = self._run("psql", "--no-psqlrc", "--quiet", f"--file={self._file(-1)}", into)

        # These are dropped and created again, while no other restore may be connected to them.
        restores = {name: self._restore(number, name) for number, name in dumped if name in _BUILT_IN}
        restores |= _each(self._restore, [(number, name) for number, name in dumped if name not in _BUILT_IN])
        self._measured["restore_s"] = time.monotonic() - began_at

        size = databases.value(self._scratch.plan, "SELECT sum(pg_database_size(oid)) FROM pg_database")
        self._measured["catalogs_mb"] = int(size) / 2**20
        return {"roles": roles} | {f"database {quoted(name)}": done for name, done in restores.items()}

    def _file(self, number: int) -> Path:
        return self._scratch.root / f"dump{number}"

    def _dump(self, number: int, name: str) -> Finished:
        parts = WITH_STATISTICS if self._scratch.plan.version >= KEEPS_STATISTICS else ("--schema-only",)
        files = (*parts, "--format=custom", f"--file={self._file(number)}")
        return self._run(str(self._pg_dump), *DUMP, *files, f"--dbname={_conninfo(self._old, name)}")

    def _restore(self, number: int, name: str) -> Finished:
        clean = ("--clean",) if name in _BUILT_IN else ()
        into = _conninfo(self._scratch.plan, "postgres" if name == "template1" else "template1")
        args = ("--create", *clean, "--no-tablespaces", f"--dbname={into}", self._file(number))
        return self._run("pg_restore", *args)

    def _failures(self, where: str, done: Finished, reported: Collection[str]) -> Iterator[Finding]:
        entries = re.split(r"^(?=pg_restore: |psql:)", done.err, flags=re.MULTILINE)
        errors = [entry for entry in entries if re.search(r": error: |\b(ERROR|FATAL): ", entry)]
        if not done.ok and not errors:
            errors = [done.error_line()]
        for statement, message in list(_causes(errors, reported))[:ERRORS_SHOWN]:
            yield refusal(
                "schema",
                f"`{statement}` in {where}" if statement else where,
                f"cannot be restored into PostgreSQL {self._scratch.plan.version}: {message}",
                _remedy(message, self._scratch.plan.version),
            )

    def _run(self, program: str, *args: object) -> Finished:
        # The real upgrade starts the old server without event triggers, such as one on login.
        triggers = as_options(databases.without_event_triggers(self._old.version))
        return self._scratch.run(program, *args, env={"PGOPTIONS": f"{PGOPTIONS} {triggers}"})


def _dump_failures(object: str, dump: Finished) -> Iterator[Finding]:
    if dump.status == filtered_dump.REFUSED:
        value = f"{filtered_dump.WHY}: {listed(dump.out.splitlines())}"
        yield refusal("composite_values", object, value, filtered_dump.REMEDY)
    elif not dump.ok:
        hint = "If a lock was in the way, check again. Otherwise correct the object named."
        yield refusal("schema", object, f"cannot be dumped: {one_line(dump.err)}", hint)


def _remedy(message: str, version: int) -> str:
    # A minor release can add another internal option like pg_attver. RESET leaves it there.
    if 'unrecognized parameter "pg_' in message:
        return f"Install the newest minor release of {version}: this one predates the old server's."
    if "unrecognized parameter" in message:
        return f"Install the newest minor release of {version}, or reset that parameter."
    return "Change or drop that object or privilege, and create it again after the upgrade."


def _causes(errors: Sequence[str], reported: Collection[str]) -> Iterator[tuple[str, str]]:
    """Yield the statement and message of each error, except those that follow from an earlier one."""
    explained = set(reported)
    for error in errors:
        message, _, command = error.partition("Command was:")
        message = one_line(re.sub(r"(?m)^LINE \d+:.*\n.*\^", "", message.rpartition("ERROR: ")[2]))
        statement = re.search(r"(?m)^ ?((?:CREATE|ALTER|GRANT|REVOKE|COMMENT) .{,200})", command)
        if not any(re.search(rf'["/.]{re.escape(name)}["(]', message) for name in explained):
            yield (
                without_quoted_values(statement[1].strip() if statement else ""),
                without_quoted_values(message),
            )
        explained.update(re.findall(r'(?m)^ ?CREATE [A-Z ]+"[^"]+"\."([^"]+)"', command))


def _conninfo(plan: PostgresPlan, database: str) -> str:
    where = {"host": str(plan.socket_dir), "port": str(plan.port), "user": SUPERUSER, "dbname": database}
    return make_conninfo("", application_name=databases.APPLICATION, **where)


def _each(work: Callable[[int, str], Finished], numbered: Sequence[tuple[int, str]]) -> dict[str, Finished]:
    """Work on databases in parallel, and return the outcomes by name."""
    with ThreadPoolExecutor(JOBS) as pool:
        futures = {name: pool.submit(work, number, name) for number, name in numbered}
        try:
            return {name: future.result() for name, future in futures.items()}
        finally:
            pool.shutdown(cancel_futures=True)
