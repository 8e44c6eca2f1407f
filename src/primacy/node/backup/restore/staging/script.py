r"""Runs a masking script, and verifies on the server that its work was committed.

psql also exits with 0 after `\c`, `\q`, ROLLBACK or an ignored error. So the server logs each statement's
transaction, and its commit log tells what became of that. It has no other clients.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import NamedTuple

from primacy.node.backup.restore.private_server import Connection, PrivateServer
from primacy.node.backup.restore.staging.errors import first_in_output, masking_failed
from primacy.node.backup.restore.staging.script_text import problem_in
from primacy_base.common import programs, progress

STALLED_S = 3600.0  # without progress; a script may wait for a lock or another server
SERVER_SETTINGS = {"log_destination": "stderr", "log_line_prefix": "%m [%p] %q%x|%i|%d|"}
SESSION = {
    "search_path": "public",
    "client_encoding": "UTF8",
    "lc_messages": "C",
    "log_duration": "on",
    "log_error_verbosity": "terse",
    "log_min_messages": "log",  # no errors, which quote rows
    "track_counts": "on",
    "update_process_title": "on",  # for %i
}
END = "primacy: end of the masking script"
_STATEMENT = re.compile(r"[^\[]* \[\d+\] (\d+)\|([^|]*)\|(.*?)\|LOG:  duration: ")
_FINAL_QUIT = re.compile(r"\\q(uit)?(\s|--.*$)*\Z", re.MULTILINE)
_NOT_IN_A_TRANSACTION = re.compile("SQLSTATE (25001|2D000)")  # VACUUM, or a procedure that commits
_IS_ALONE = "SELECT count(*) = 1 FROM pg_stat_activity WHERE backend_type = 'client backend'"
# In 32 bits, as the log and the rows have them.
_UNCOMMITTED = """
SELECT mod(id, 4294967296) FROM generate_series(%s::bigint, txid_current() - 1) id
 WHERE txid_status(id) <> 'committed'
"""
ROLLED_BACK = (
    r"Remove ROLLBACK, PREPARE TRANSACTION and \connect from the script. Give each database its own --mask."
)


class Run(NamedTuple):
    databases: set[str]  # in which the script has run statements
    aborted: set[int]  # subtransactions whose errors it has handled


def run(server: PrivateServer, database: str, script: str, activity: progress.Sign) -> Run:
    """Run the script in a transaction. Raises RestoreFailed."""
    if problem := problem_in(script):
        raise masking_failed(database, *problem)

    (first_xid,) = server.row("SELECT txid_current()")
    log_offset = server.log.stat().st_size
    _run_to_its_end(server, database, script, activity)

    with server.connect("postgres") as connection:
        _await_other_sessions(connection, database, activity)  # until then, a transaction may still commit
        uncommitted = {xid for (xid,) in connection.execute(_UNCOMMITTED, (first_xid,))}

    visited = set()
    for xid, command, where in _statements(server, log_offset):
        if xid in uncommitted or (uncommitted and command == "ROLLBACK"):
            raise masking_failed(database, f"its changes in {where!r} were not committed", ROLLED_BACK)
        visited.add(where)
    if not visited:
        raise masking_failed(database, "PostgreSQL has not logged the script", "Check for a full volume.")
    return Run(visited | {database}, uncommitted)


def _await_other_sessions(connection: Connection, database: str, activity: progress.Sign) -> None:
    for _ in progress.poll(activity, stalled_s=STALLED_S):
        if connection.execute(_IS_ALONE).fetchone() == (True,):
            return
    raise masking_failed(database, "a session that the script has opened does not end")


def _run_to_its_end(server: PrivateServer, database: str, script: str, activity: progress.Sign) -> None:
    options = ("-Xq1", "--set=ON_ERROR_STOP=1", "--set=VERBOSITY=verbose", "--output=/dev/null", "--file=-")
    argv = (str(server.bin_dir / "psql"), *options, "-d", server.conninfo(database, SESSION))
    text = f"{_FINAL_QUIT.sub('', script)}\n\\warn {END}\n"
    try:
        done = programs.run(
            argv, timeout_s=programs.Stall(STALLED_S, [activity]), stdin=text, user=server.user
        )
    except programs.TookTooLong as error:
        raise masking_failed(database, str(error)) from None

    if why := first_in_output(done.err, script):
        remedy = "Correct the script. PostgreSQL's own message is left out, because it may quote rows."
        if _NOT_IN_A_TRANSACTION.search(why):
            remedy = "That statement cannot run in the script's transaction. Put `COMMIT;` before it."
        raise masking_failed(database, why, remedy)
    if not done.ok:
        raise masking_failed(database, f"psql exited with {done.status}")
    if END not in done.err.splitlines():
        raise masking_failed(database, "the script ended before its last line", r"Remove its \quit.")


def _statements(server: PrivateServer, log_offset: int) -> Iterator[tuple[int, str, str]]:
    """Yield the transaction that each statement left open, or 0, with its command and its database."""
    with server.log.open("rb") as log:
        log.seek(log_offset)
        for line in log:
            if match := _STATEMENT.match(line.decode(errors="replace")):
                yield int(match[1]), match[2], match[3]
