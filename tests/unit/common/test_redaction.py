"""The filter of logs and messages keeps what explains a failure, and none of the values planted here."""
# ruff: noqa: S608  # they are lines of a log

from __future__ import annotations

import pytest

from primacy_base.common.redaction.log_filter import Kind, LogFilter
from primacy_base.common.redaction.messages import without_quoted_values

pytestmark = pytest.mark.guard

NAMES = {"app", "shop"}
AUDIT = "[71] 00000 10.0.0.9 app@shop psql LOG:  AUDIT: SESSION,1,1,"
SOCKET = "C-0x55d0: shop/app@10.0.0.9:5123"


def passed(kind: Kind, *lines: str | dict[str, str]) -> list[str]:
    log_filter = LogFilter(kind, NAMES.__contains__)
    entries = ({"MESSAGE": line} if isinstance(line, str) else line for line in lines)
    texts = (log_filter.allowed({"_PID": "71", "__REALTIME_TIMESTAMP": "1", **entry}) for entry in entries)
    return [text for text in texts if text]


@pytest.mark.parametrize(
    "line",
    [
        f"{AUDIT}WRITE,INSERT,TABLE,public.t,\"INSERT INTO t VALUES ('PLANTED', $1)\",PLANTED",
        f"{AUDIT}WRITE,INSERT,,,INSERT INTO t VALUES ($1),PLANTED",
        f'{AUDIT}WRITE,INSERT,,,INSERT INTO t VALUES ($1),"PLANTED, ""PLANTED"""',
        f'{AUDIT}WRITE,UPDATE,,,"UPDATE ""it\'s"" SET a = \'""PLANTED"",PLANTED',
        f"{AUDIT}DDL,CREATE SUBSCRIPTION,,,CREATE SUBSCRIPTION s CONNECTION 'password=PLANTED',<not logged>",
        f"{AUDIT}READ,SELECT,,,<previously logged>,PLANTED",
        "[71] 42601 ::1 app@shop psql STATEMENT:  INSERT INTO t VALUES ('d' PLANTED', 1)",
        "[71] 42601 ::1 app@shop psql STATEMENT:  PLANTED",
        '[71] 42703 ::1 app@shop psql STATEMENT:  INSERT INTO t VALUES ("PLANTED", PLANTED)',
        '2026-01-01 [71] STATEMENT:  INSERT INTO t VALUES ("PLANTED")',
        "[71] 00000 ::1 app@shop psql LOG:  statement: SET app.key = PLANTED",
        '[71] 28P01 ::1 PLANTED@shop [unknown] FATAL:  password authentication failed for user "PLANTED"',
        '[71] 28P01 ::1 PLANTED@shop [unknown] DETAIL:  Role "PLANTED" does not exist.',
        '[71] 3D000 ::1 app@PLANTED [unknown] FATAL:  database "PLANTED" does not exist',
        "[71] 00000 ::1 app@PLANTED [unknown] LOG:  connection authorized: user=app database=PLANTED",
        "[71] 00000 ::1 app@shop [unknown] LOG:  connection authorized: user=app application_name=PLANTED",
        "[71] 23514 ::1 app@shop psql DETAIL:  Failing row contains (LOG:  statement: PLANTED).",
        "[71] 23514 ::1 app@shop psql DÉTAIL:  La ligne (LOG:  statement: PLANTED).",
        "[71] 23514 ::1 app@shop psql CONTEXTE : COPY t STATEMENT:  PLANTED",
        'ERROR:  could not receive data from WAL stream: ERROR:  invalid input syntax for int: "PLANTED"',
        'ERROR:  could not connect to the publisher: missing "=" after "PLANTED" in connection info string',
    ],
)
def test_no_value_of_the_servers_log_passes(line: str) -> None:
    assert "PLANTED" not in str(passed("server", line))


@pytest.mark.parametrize("application", ["psql", "", "puma: cluster worker 0: 12 [shop]"])
@pytest.mark.parametrize(
    ("state", "message"),
    [
        ("23514", 'ERROR:  new row for relation "t" violates check constraint "paid"'),
        ("23505", "STATEMENT:  UPDATE t SET a = $1"),
        ("28P01", 'FATAL:  password authentication failed for user "app"'),
        ("00000", "LOG:  connection authorized: user=app database=shop"),
        ("00000", "LOG:  disconnection: session time: 0:00:01.2 user=app database=shop host=::1 port=51"),
        ("00000", "LOG:  AUDIT: SESSION,1,1,DDL,DROP TABLE,TABLE,public.t,DROP TABLE t"),
    ],
)
def test_who_did_what_passes_without_the_application(application: str, state: str, message: str) -> None:
    session = f"[71] {state} 10.0.0.9 app@shop"

    assert passed("server", f"{session} {application} {message}") == [f"{session} {message}"]


def test_neither_an_applications_name_nor_a_dropped_role_hides_from_the_audit() -> None:
    entry = "LOG:  AUDIT: SESSION,1,1,DDL,DROP TABLE,,,DROP TABLE t"
    session = "[71] 00000 ::1 dropped@shop"

    assert passed("server", f"{session} x LOG:  AUDIT: y {entry},<none>") == [f"{session} {entry}"]


def test_the_rest_of_a_line_is_removed_after_another_process_has_interrupted_it() -> None:
    begun = {"MESSAGE": "STATEMENT:  SELECT 'a", "_LINE_BREAK": "pid-change"}
    other = {"MESSAGE": "LOG:  checkpoint starting: time", "_PID": "70"}

    found = passed("server", begun, other, "STATEMENT:  PLANTED", "\tPLANTED", "STATEMENT:  SELECT a")

    assert found[1:] == [other["MESSAGE"], "[removed]", "STATEMENT:  SELECT a"]


@pytest.mark.parametrize(
    "line",
    [
        "LOG:  DB node id: 0 backend pid: 7 statement: SELECT 'PLANTED'",
        "LOG:  statement: PLANTED",
        "PLANTED', 1)",
        'DETAIL:  password authentication failed for user "PLANTED"',
        "LOG:  frontend disconnection: session time: 0:00:01.1 user=PLANTED database=PLANTED host=::1 port=5",
        "C-0x55d0: PLANTED/PLANTED@10.0.0.9:5123 login attempt: db=PLANTED user=PLANTED tls=no",
        f"{SOCKET} closing because: unsupported startup parameter: PLANTED=PLANTED (age=0s)",
        f'{SOCKET} pooler error: invalid value for parameter "TimeZone": "PLANTED"',
        "C-0x55d0: a PLANTED/app@10.0.0.9:5123 no such user: PLANTED",
        "varcache_apply failed: ERROR: PLANTED",
    ],
)
def test_no_value_of_a_poolers_log_passes(line: str) -> None:
    assert "PLANTED" not in str(passed("pooler", line))


@pytest.mark.parametrize(
    "line",
    [
        "DETAIL:  connecting host=10.0.0.9 port=5123",
        "LOG:  frontend disconnection: session time: 0:00:01.1 user=app database=shop host=10.0.0.9 port=5",
        f"{SOCKET} login attempt: db=shop_reader user=app tls=TLSv1.3/TLS_AES_256_GCM_SHA384 replication=no",
        f"{SOCKET} closing because: client close request (age=3s)",
        "Suppressed 12 messages from primacy-pgpool.service",
    ],
)
def test_a_poolers_logins_pass(line: str) -> None:
    assert passed("pooler", line) == [line]


def test_our_programs_lines_pass_without_what_they_quote() -> None:
    decision = 'event=decision rule=serve because="nothing to change"'
    trouble = 'event=trouble why="invalid input syntax for type integer: \\"PLANTED\\""'

    found = passed(
        "own", "failed", "DETAIL:  Failing row contains (1, a", "PLANTED).", decision, trouble, "next"
    )

    assert "PLANTED" not in str(found)
    assert (found[0], found[3], found[5]) == ("failed", decision, "next")


@pytest.mark.parametrize(
    "quoted",
    [
        "duplicate key Key (lower(mail))=(PLANTED) already exists.",
        "DETAIL:  Failing row contains (1, a\nPLANTED).",
        "conflicting options\nLINE 1: ...LE a PASSWORD 'PLANTED",
        'syntax error at or near "PLANTED"',
        'value "PLANTED" is out of range for type integer',
        "in: CREATE USER MAPPING FOR a SERVER b OPTIONS ( \"password\" 'PLANTED' )",
        "`CREATE SUBSCRIPTION s CONNECTION 'password=PLANTED'` cannot be restored",
        'CONTEXT:  COPY t, line 1: "PLANTED"',
        "is SCRAM-SHA-256$4096:PLANTED==$PLANTED=:PLANTED=",
    ],
)
def test_a_message_keeps_its_beginning_and_its_hint(quoted: str) -> None:
    left = without_quoted_values(f"CopyFailed: {quoted} HINT: add -e restore_kms_key=ARN.")

    assert "PLANTED" not in left
    assert left.startswith(f"CopyFailed: {quoted[:3]}")
    assert left.endswith(" HINT: add -e restore_kms_key=ARN.")
