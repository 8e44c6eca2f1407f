"""A bundle keeps what explains a failure, and none of the secrets and values that are planted here."""

from __future__ import annotations

import json
import tarfile
from pathlib import Path

import pytest
from click.testing import CliRunner

from primacy.cli.cluster.inventory import Host
from primacy.cli.commands.bundle import archive
from primacy.cli.commands.bundle.collect import Item, Limits, filtered, items
from primacy.cli.commands.bundle.secrets import in_directory
from primacy.cli.commands.bundle.settings import allowed_rules, allowed_settings
from primacy.cli.console.errors import Failure, Unreachable
from primacy.cli.main import main
from primacy_base.common.redaction import server_log
from primacy_base.common.redaction.secrets import Secrets

SESSION = "[71] app@shop 10.0.0.9 psql "
KEY = "-----BEGIN PRIVATE KEY-----\nPLANTEDPLANTEDPLANTEDPLANTEDPLANTED\n-----END PRIVATE KEY-----\n"


def allowed_part(line: str) -> str:
    return server_log.allowed_part(line, {"app", "shop"}.__contains__)


def journal(*messages: object, **more: str) -> str:
    entries = ({"MESSAGE": one, "_PID": "70", "__REALTIME_TIMESTAMP": "1", **more} for one in messages)
    return "".join(reversed([f"{json.dumps(entry)}\n" for entry in entries]))


@pytest.mark.parametrize("prefix", [SESSION, "", "2026-01-01 10:00:00 UTC [71] ", "[71] a@b ::1 PLANTED "])
@pytest.mark.parametrize(
    "line",
    [
        'ERROR:  invalid input syntax for type integer: "PLANTED"',
        "ERROR:  customer PLANTED has no credit",
        "ERROR:  statement: PLANTED",
        'ERROR:  could not open file "/home/PLANTED.csv" for reading: No such file or directory',
        "DETAIL:  Key (mail)=(PLANTED) already exists.",
        "DETAIL:  Failing row contains (1, LOG:  statement: PLANTED).",
        "DETAIL:  parameters: $1 = 'PLANTED'",
        "DETAIL:  Failed process was running: SELECT 'PLANTED'",
        "DETAIL:  The failed archive command was: upload PLANTED",
        'CONTEXT:  COPY t, line 1: "PLANTED"',
        "QUERY:  PLANTED",
        "STATEMENT:  INSERT INTO t VALUES ('PLANTED', $$PLANTED$$, 'PLANTED",
        "LOG:  duration: 1.5 ms  execute S_1: SELECT E'\\'PLANTED' -- PLANTED",
        'LOG:  parameter "primary_conninfo" changed to "password=PLANTED"',
        "FEHLER:  ungültige Eingabesyntax für Typ integer: »PLANTED«",
        "LOG:  Anweisung: SELECT 'PLANTED'",
        "CONTEXTE : COPY t, ligne 1 : « STATEMENT:  PLANTED »",
        "ПОДРОБНОСТИ:  Ключ (mail)=(PLANTED) уже существует.",
        "PLANTED, from a program of COPY",
    ],
)
def test_no_value_of_a_log_line_is_kept(prefix: str, line: str) -> None:
    assert "PLANTED" not in allowed_part(prefix + line)


@pytest.mark.parametrize(
    "line",
    [
        "LOG:  started streaming WAL from primary at 0/3000000 on timeline 2",
        "LOG:  server process (PID 12) was terminated by signal 9: Killed",
        "LOG:  client backend (PID 12) was terminated by signal 9: Killed",
        "LOG:  io worker (PID 12) exited with exit code 2",
        "LOG:  background writer process (PID 12) was terminated by signal 6: Aborted",
        'LOG:  background worker "logical replication launcher" (PID 12) exited with exit code 1',
        'PANIC:  could not write to file "pg_wal/xlogtemp.7": No space left on device',
        '[71] app@shop 10.0.0.9 FATAL:  password authentication failed for user "app"',
        "[71] app@shop 10.0.0.9 STATEMENT:  SELECT a FROM t WHERE b = $1",
    ],
)
def test_lines_that_explain_a_failure_are_kept(line: str) -> None:
    assert allowed_part(line) == line


def test_the_session_in_the_installed_log_line_prefix_is_kept_without_its_application() -> None:
    template = Path(__file__).parents[3] / "roles/postgresql/templates/postgresql.conf.j2"
    prefix = template.read_text().partition("log_line_prefix = '%q")[2].partition("'")[0]
    for letter, value in zip("pehuda", ("71", "40P01", "10.0.0.9", "app", "shop", "PLANTED"), strict=True):
        prefix = prefix.replace(f"%{letter}", value)
    line = f"{prefix}ERROR:  deadlock detected"

    assert allowed_part(line) == line.replace("PLANTED ", "")


def test_later_lines_of_a_statement_and_pieces_of_a_long_line_are_removed() -> None:
    log = journal("STATEMENT:  PLANTED") + journal(None, _LINE_BREAK="line-max")
    log += journal("STATEMENT:  UPDATE t SET a = 'x", "\tSTATEMENT:  PLANTED", list(b"\xffPLANTED"))

    files, _, _ = filtered([("db1", Item("log", "server log"), log)], set())

    assert "UPDATE t SET a = ?" in files["db1/log"]
    assert "PLANTED" not in files["db1/log"]


def test_settings_keep_numbers_and_listed_names_and_yield_their_secrets() -> None:
    shown, found = allowed_settings(
        "work_mem = 4MB # PLANTED\nwal_level = 'replica'\napp.pin = 4711\napp.jwt_secret = 'PLANTED1'\n"
        "primary_conninfo = 'host=db1 password=''PLANTED2 host=PLANTED'' port=5433'\n"
        "archive_command = 'AWS_SECRET_ACCESS_KEY=PLANTED3 put %p ftp://me:PLANTED4@store/ PLANTED'\n"
    )

    assert "PLANTED" not in shown
    assert "4711" not in shown
    assert all(kept in shown for kept in ("'4MB'", "'replica'", "host=db1 port=5433"))
    assert found == {"PLANTED1", "PLANTED2 host=PLANTED", "PLANTED3", "PLANTED4"}


def test_rules_lose_their_options() -> None:
    shown, found = allowed_rules(
        'host all all 10.0.0.0/8 ldap \\\n ldapbindpasswd="PLANTED 1"\nlocal all ldap peer'
    )

    assert shown == "host all all 10.0.0.0/8 ldap\n[removed]\nlocal all ldap peer\n"
    assert found == {"PLANTED 1"}


def test_secrets_of_the_directory_and_of_another_nodes_settings_are_removed_everywhere(
    tmp_path: Path,
) -> None:
    password = "PLANTED \"ä\\:'"
    (tmp_path / "passwords").mkdir()
    (tmp_path / "passwords/app").write_text(f"{password}\n")
    (tmp_path / "ca.key").write_text(KEY)
    said = [password, "PLANTED2", KEY, KEY.splitlines()[1], "SCRAM-SHA-256$4096:PLANTED==$PLANTED=:PLANTED="]
    said += ["password=PLANTED3", "failed: DETAIL:  Key (a)=(PLANTED)"]
    outputs: list[tuple[str, Item, str | Failure]] = [
        ("db1", Item("log", "log"), journal(*said)),
        ("db1", Item("decisions", "snapshots"), json.dumps({"../a.json": json.dumps({"why": said})})),
        ("db1", Item("status", "json"), '{"cut off'),
        ("db2", Item("doctor", "json"), Unreachable("db2", "no answer")),
        ("db2", Item("conf", "setting lines"), "primary_conninfo = 'password=PLANTED2'"),
    ]

    files, missing, _ = filtered(outputs, in_directory(tmp_path)[0])

    assert [name for name, text in files.items() if "PLANTED" in text] == []
    assert len(json.loads(files["db1/decisions/.._a.json"])["why"]) == len(said)
    assert list(missing) == ["db1/status", "db2/doctor"]


def test_values_from_vault_are_removed_whatever_their_names_and_no_other_number_is() -> None:
    outputs = [
        (
            "db1",
            Item("a.conf", "setting lines"),
            "cluster_name = PLANTED\nmax_connections = 471\nport = 5432",
        ),
        ("db1", Item("agent.yml", "text"), "ttl_s: 471"),
        ("db1", Item("status.json", "json"), '{"bucket": "s3://PLANTED/a", "epoch": 471}'),
    ]

    files, _, _ = filtered(outputs, set(), ["PLANTED", "471"])
    _, missing, _ = filtered(outputs, set(), None)

    assert json.loads(files.pop("db1/status.json")) == {"bucket": "s3://[removed]/a", "epoch": 471}
    assert [word for word in ("PLANTED", "471", "5432") if word in str(files)] == ["5432"]
    assert missing.keys() == files.keys()


def test_a_short_password_is_removed_only_as_a_word() -> None:
    assert Secrets(["app", ""]).removed_from("application app") == "application [removed]"


def test_an_archive_with_a_secret_never_gets_its_name(tmp_path: Path) -> None:
    file = tmp_path / "b.tar.gz"
    file.write_text("old")

    with pytest.raises(Failure):
        archive.write(file, {"a": "so PLANTED1"}, Secrets(["PLANTED1"]), overwrite=True)

    assert (list(tmp_path.iterdir()), file.read_text()) == ([file], "old")


def test_an_existing_file_is_replaced_only_with_a_yes(tmp_path: Path) -> None:
    file = tmp_path / "b.tar.gz"
    file.write_text("old")

    refused = CliRunner().invoke(main, ["bundle", str(file)])
    with pytest.raises(Failure):
        archive.write(file, {"a": "new"}, Secrets([]), overwrite=False)
    assert (refused.exit_code, "--yes" in refused.output, file.read_text()) == (1, True, "old")
    archive.write(file, {"a": "new"}, Secrets([]), overwrite=True)

    with tarfile.open(file) as tar:
        assert (tar.getnames(), file.stat().st_mode & 0o777) == (["primacy-bundle/a"], 0o600)


def test_the_logs_that_explain_a_refused_login_are_collected() -> None:
    node = Host("db1", "db", "", "", "", (), 1)
    names = {Path(item.name).stem for item in items(node, Limits(1, 1, 1))}

    assert names >= {"failover-rotation", "failover-iam-login", "primacy-ldap-sync"}


@pytest.mark.guard
def test_a_failed_login_keeps_only_a_name_that_some_node_knows() -> None:
    log = journal(
        *(f'FATAL:  password authentication failed for user "{name}"' for name in ("app", "PLANTED"))
    )
    outputs: list[tuple[str, Item, str | Failure]] = [
        ("db1", Item("log", "server log"), log),
        ("db1", Item("names", "names"), Unreachable("db1", "no answer")),
        ("db2", Item("names", "names"), "app\nshop\n"),
    ]

    files, missing, _ = filtered(outputs, set())

    assert (list(files), missing) == (["db1/log"], {})
    assert [name for name in ('"app"', "PLANTED") if name in files["db1/log"]] == ['"app"']
