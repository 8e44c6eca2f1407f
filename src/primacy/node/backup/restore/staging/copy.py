"""The steps from restored files to a copy that may start.

Invariant: the cluster's data directory never has data whose masking has not finished. The files are restored
beside it, with a setting that fails any other server's start, and one rename puts them into place.
"""

from __future__ import annotations

import re
import shutil
from collections.abc import Mapping, Sequence
from dataclasses import asdict
from pathlib import Path
from typing import Any

import psycopg

from failover_agent.errors import PostgresFailed, RestoreFailed
from primacy.node import closed_databases
from primacy.node.backup.restore.private_server import PrivateServer
from primacy.node.backup.restore.staging import detaching, masking, residue, script, triggers
from primacy.node.backup.restore.staging.errors import described
from primacy.node.backup.restore.staging.masking import Masked
from primacy_base.common import database_names, files, progress

SERVER_SETTINGS = {**script.SERVER_SETTINGS, **residue.SERVER_SETTINGS}
# The restore's own server overrides it on its command line.
BLOCK = b"\nhba_file = '/The masking of this data has not finished. Run primacy clone again'\n"
# Lines of configuration files that may have a secret, or that would keep dead rows.
_OF_THE_SOURCE = re.compile(
    rb"^([ \t]*\S*(conninfo|_command|passphrase|secret|token|key|vacuum_defer_cleanup_age)\b"
    rb"|.*((passw(or)?d|secrets) *=|://)).*\n?",
    re.IGNORECASE | re.MULTILINE,
)
# An application's setting may be a secret, whatever its name. The masking script can still read it.
_CUSTOM_SETTING = re.compile(rb"^[# \t]*\w+\.\w.*\n?", re.MULTILINE)
_DATABASES = f"SELECT ARRAY({database_names.CONNECTABLE})"
_UNREADABLE = f"""
SELECT string_agg({database_names.PRINTABLE}, ', ') FROM pg_database WHERE NOT {database_names.IS_READABLE}
"""  # noqa: S608


class Copy:
    """Restored data that becomes a copy. With `detaches`, it also loses passwords, connections and jobs."""

    def __init__(
        self, server: PrivateServer, destination: Path, scripts: Mapping[str, str], *, detaches: bool
    ) -> None:
        self.without_actions: set[str] = set()  # databases whose script does the foreign keys' work itself
        self._server = server
        self._destination = destination
        self._scripts = scripts
        self._detaches = detaches
        self._settings = server.data_dir / "postgresql.auto.conf"
        self._is_changed = False
        self._first_segment = ""
        self._orphans: list[Path] = []  # a running checkpointer may still sync them

    def withdraw(self) -> None:
        """Move an earlier restore's files out of the cluster's data directory, before they are reused."""
        if self._destination.is_dir() and any(self._destination.iterdir()):
            shutil.rmtree(self._server.data_dir)
            self._destination.rename(self._server.data_dir)
            files.sync_directory(self._destination.parent)

    def block(self) -> None:
        """Keep any other server from starting on the restored files."""
        text = self._settings.read_bytes()
        kept = _OF_THE_SOURCE.sub(b"", text) if self._detaches else text
        files.write_durably(self._settings, kept + BLOCK, owner=self._server.user)

    def prepare(self, activity: progress.Sign) -> dict[str, Any]:
        """Change the promoted server's data, and return the report. Any error is final for these files."""
        self._is_changed = True
        try:
            return self._prepare(activity)
        except PostgresFailed as error:
            cause = error.__cause__
            assert isinstance(cause, psycopg.Error), "only `connect` raises it here"
            why = f"the copy could not be prepared: {described(cause)}"
            raise RestoreFailed(why, hint=f"PostgreSQL's log is {self._server.log}.") from None

    def _prepare(self, activity: progress.Sign) -> dict[str, Any]:
        server = self._server
        self._refuse_unreadable_names()
        (closed,) = server.row(closed_databases.OPEN)  # a database that refuses connections has real data too
        (databases,) = server.row(_DATABASES)

        detaching.roll_back_prepared(server, databases)  # first, because they hold locks
        with triggers.suspended(server, databases):
            if self._detaches:
                detaching.detach(server, databases)
            masked = masking.mask(server, self._scripts, databases, self.without_actions, activity)

        # After all changes, since each leaves old row versions. A script may have dropped a database.
        (databases,) = server.row(_DATABASES)
        self._remove_old_rows(databases, masked)
        with server.connect("postgres") as connection:
            connection.execute(closed_databases.CLOSE, (closed,))

        # Last, so that every record with an old value is in a segment that `release` deletes.
        self._first_segment = residue.begin_segment(server)
        return self._report(databases, masked)

    def _refuse_unreadable_names(self) -> None:
        (unreadable,) = self._server.row(_UNREADABLE)
        if unreadable:
            why = f"the copy cannot be prepared, because a database's name is not UTF-8: {unreadable}"
            raise RestoreFailed(why, hint="Give it an ASCII name in the source cluster, and try again.")

    def _remove_old_rows(self, databases: Sequence[str], masked: Mapping[str, Masked]) -> None:
        for database in databases:
            warnings = residue.rewrite(self._server, database, masked.get(database))
            if database in masked:
                masked[database].warnings.extend(warnings)
                self._orphans += residue.orphaned_files(self._server, database)

    def _report(self, databases: Sequence[str], masked: Mapping[str, Masked]) -> dict[str, Any]:
        lines = detaching.report(self._server) if self._detaches else []
        lines += masking.report(masked, [name for name in databases if name != "template1"])
        return {"masked": {name: asdict(one) for name, one in masked.items()}, "masking_report": lines}

    def release(self) -> None:
        """Put the prepared data into place, after a clean shutdown."""
        assert self._first_segment, "`prepare` has ended"
        for path in self._orphans:
            path.unlink(missing_ok=True)
        residue.remove_wal_and_logs(self._server.data_dir, self._first_segment)
        residue.remove_sessions_from_log(self._server)
        if self._detaches:
            self._remove_secrets_from_configuration()

        # Only now may a server start on these files, and only the rename lets the cluster see them.
        text = self._settings.read_bytes().replace(BLOCK, b"\n")
        files.write_durably(self._settings, text, owner=self._server.user)
        self._server.data_dir.rename(self._destination)
        files.sync_directory(self._destination.parent)

    def _remove_secrets_from_configuration(self) -> None:
        """The cluster uses none of these files. An adopted source still has those of its former server."""
        data_dir = self._server.data_dir
        (data_dir / "server.key").unlink(missing_ok=True)

        for path in [*data_dir.glob("*.conf*"), *data_dir.glob("conf.d/*"), data_dir / "recovery.done"]:
            if path.is_file():
                kept = _CUSTOM_SETTING.sub(b"", _OF_THE_SOURCE.sub(b"", path.read_bytes()))
                files.write_durably(path, kept, owner=self._server.user)

    def discard(self) -> None:
        """Delete the files if their masking has begun. They came from the backups, which keep them."""
        if not self._is_changed:
            return

        data_dir = self._server.data_dir
        (data_dir / "global/pg_control").unlink()  # first, so that whatever a crash leaves cannot start
        for directory in residue.tablespaces(data_dir):  # while the links to them exist
            shutil.rmtree(directory)

        discarded = data_dir.with_name("discarded")  # pgBackRest would refuse a half-deleted directory
        shutil.rmtree(discarded, ignore_errors=True)
        data_dir.rename(discarded)
        shutil.rmtree(discarded)

        residue.remove_sessions_from_log(self._server)
        self._is_changed = False
        print("the unmasked data was deleted", flush=True)
