"""Reduces a line of PostgreSQL's log to the part that is known to hold no data.

Any message can quote a row, in any language, so nothing is kept unless a pattern here allows it. Only the
first line of a statement is kept: journald stores each line apart and may drop or interleave them, and after
a lost quote the literals would be read as SQL.
"""

from __future__ import annotations

import re

from primacy.common.redaction.secrets import REMOVED
from primacy.common.sql_text import without_literals

STATEMENT_CHARACTERS = 2000

# The first colon with a space after it must end the label, so that no label is found inside a value.
_LINE = re.compile(
    r"(?P<prefix>(?:(?!: ).)*?)\b(?P<label>DEBUG|INFO|NOTICE|WARNING|ERROR|LOG|FATAL|PANIC|DETAIL|HINT"
    r"|QUERY|CONTEXT|STATEMENT):  (?P<state>[0-9A-Z]{5}: )?(?P<text>.*)",
    re.DOTALL,
)
# Our log_line_prefix, or that of earlier releases, without the application's name.
_WHO, _HOST = r"[\w.\[\]-]*@[\w.\[\]-]*", r"[\w.:\[\]-]*"
_SESSION = re.compile(rf"\[\d+\] (?:[0-9A-Z]{{5}} {_HOST} {_WHO} |{_WHO} {_HOST} )?")
_SQL = re.compile(
    r"(?:duration: [\d.]+ ms  )?(?:statement|(?:execute|parse|bind) [\w<>/]+): |Failed process was running: "
)
# Messages of our archive_command and restore_command, and of pgBackRest, which they run.
_ARCHIVING = re.compile(r"failover-(archive|restore): |[\d :.-]+ P\d\d +[A-Z]+: |ERROR: \[\d{3}\]: ")

# Beginnings of messages that are kept entirely, unless a client's session wrote them.
_OF_THE_SERVER = re.compile(
    r"(checkpoint|restartpoint) (starting|complete):|checkpoints are occurring|(the )?database system "
    r"|recovery (restart|stopping|still|finished|has paused|aborted)|listening on |entering standby"
    r"|starting (PostgreSQL|point-in-time|archive recovery|backup recovery)|consistent recovery|End of WAL"
    r"|redo (starts|done|in progress|is not)|completed backup recovery|(started|restarted) (WAL )?streaming"
    r"|replication terminated|fetching timeline|(selected )?new (target )?timeline|archive recovery complete"
    r"|requested (timeline|starting point)|[Ll]ast completed transaction|restored log file|shutting down"
    r"|received (promote|SIGHUP|(fast|smart|immediate) shutdown)|aborting (any|startup)|waiting for WAL"
    r"|invalid (record length|magic|resource manager|checkpoint|primary checkpoint)|record with incorrect"
    r"|unexpected (pageaddr|timeline)|incorrect resource manager|highest timeline|all server processes"
    r"|could not (connect to the primary|receive data from WAL|start WAL streaming|send end-of-streaming)"
    r"|could not (locate a valid|bind|map anonymous|fork)|streaming replication receiver|database files are"
    # PostgreSQL 18 names the kind, such as `client backend`, where earlier ones say `server process`.
    r'|[\w -]{1,40}( "[\w ]+")? \(PID \d+\) (exited with|was terminated by)'
    r"|could not (write to log file|synchronize replication slot)|WAL ends before"
    r"|terminating (any other|walreceiver)|archive command (failed|was terminated)|archiving write-ahead"
    r"|automatic (aggressive )?(vacuum|analyze)|invalidating (obsolete )?(replication )?slot"
    r"|hot standby is not|This server's history|Latest checkpoint is|\w+ = \d+ is a lower setting"
)
_NAME = r'"[\w.$ -]{1,63}"'
# Parts that are kept from any process. The rest of the message is removed.
_BEGINNINGS = re.compile(
    r'duration: [\d.]+ ms|temporary file: path "[\w./]+", size \d+'
    rf"|parameter {_NAME} (changed|cannot be changed without restarting the server|removed)"
    rf"|standby {_NAME} is now a (candidate for quorum )?synchronous standby"
    r"|requested WAL segment [0-9A-F]{24} has already been removed"
    rf"|replication slot {_NAME} (does not exist|is active for PID \d+|already exists)"
    rf"|(password|[Pp]eer|certificate|LDAP) authentication failed for user {_NAME}"
    rf'|no pg_hba.conf entry for (replication connection from )?host "[\w.:]+", user {_NAME}'
    rf"|(role|database) {_NAME} (does not exist|is not permitted to log in)"
    r"|process \d+ (still waiting for|acquired|detected deadlock while waiting for) \w+Lock"
    r"|Process(es)? holding the lock: [\d, ]+\. Wait queue: [\d, ]*\."
    r"|terminating (connection|walsender process) (due to|because of) (administrator command|[\w-]+ timeout"
    r"|conflict with recovery|crash of another server process|unexpected postmaster exit)"
    r"|canceling (statement due to (user request|\w+ timeout|conflict with recovery)|autovacuum task"
    r"|(the )?wait for synchronous replication)"
    r"|the database system is (starting up|shutting down|in recovery mode|not (yet )?accepting connections)"
    r"|could not (receive data from|send data to) client(: Connection (reset by peer|timed out))?"
    r"|could not (open|read|write|extend|fsync|access) (to |blocks? [\d.]+ in )?file"
    r'( "(base|global|pg_\w+)/[\w./]+"'
    r"(: (No space left on device|No such file or directory|Input/output error|Permission denied))?)?"
    r'|invalid page in block \d+ of relation "?[\w/]+"?|page verification failed'
    rf"|duplicate key value violates unique constraint {_NAME}"
    r"|cannot execute [A-Z ]+ in a read-only transaction"
    r"|sorry, too many clients already|remaining connection slots are reserved|too many connections for"
    r"|deadlock detected|out of (shared )?memory|connection to client lost|could not serialize access"
    r"|invalid input (syntax|value)|syntax error|permission denied|division by zero|null value in column"
    r"|new row for relation|insert or update on table|value too long|current transaction is aborted"
    r"|unexpected EOF on (client|standby) connection|could not accept SSL connection|SSL error"
    r"|connection (received|authenticated|authorized)|disconnection|The failed archive command was"
)


def allowed_part(line: str) -> str:
    """Return what may be shown of one line; at least a mark that there was one."""
    if _ARCHIVING.match(line):
        return line
    found = None if line[:1].isspace() else _LINE.match(line)
    if found is None:
        return REMOVED
    prefix, label, text = found["prefix"], found["label"], found["text"]
    session = _SESSION.match(prefix)
    head = f"{session[0] if session else ''}{label}:  {found['state'] or ''}"
    sql = _SQL.match(text) if label in ("LOG", "DETAIL") else None
    if sql or label == "STATEMENT":
        begins = sql.end() if sql else 0
        return head + text[:begins] + without_literals(text[begins:][:STATEMENT_CHARACTERS])
    if not prefix and _OF_THE_SERVER.match(text):  # log_line_prefix is empty outside sessions
        return head + text
    beginning = _BEGINNINGS.match(text)
    if beginning is None:
        return head + REMOVED
    return head + (text if beginning.end() == len(text) else f"{beginning[0]} {REMOVED}")
