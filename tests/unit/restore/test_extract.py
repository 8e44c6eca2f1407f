"""`primacy extract` reads names and times as they are typed, and never leaves a wrong file."""

from __future__ import annotations

import errno
import hashlib
import shlex
from unittest.mock import Mock

import pytest
from click.testing import CliRunner

from primacy.cli.commands.extract import command, download, report
from primacy.cli.console.errors import Interrupted
from primacy.cli.main import main
from primacy.cli.playbook.screen import Screen
from primacy.node.backup.extract import names
from primacy_base.common.errors import Failure

TABLES = [
    *(("public", "orders"), ("public", "Orders"), ("sales", "orders"), ("sales", "Order Items")),
    *(("sales", "log"), ("Audit", "log"), ("public", "v1.2"), ("public", 'a"b')),
]
CONTENT = b"0123456789"
EXPECTED = {"bytes": len(CONTENT), "sha256": hashlib.sha256(CONTENT).hexdigest()}


@pytest.mark.parametrize(
    ("typed", "meant"),
    [
        ("orders", ["public.orders"]),
        ("Orders", ['public."Orders"']),
        ("SALES.Orders", ["sales.orders"]),
        (" order items", ['sales."Order Items"']),
        ("audit.log", ['"Audit".log']),
        ("v1.2", ['public."v1.2"']),
        ("sales.*", ['sales."Order Items"', "sales.log", "sales.orders"]),
        *((names.shown(table), [names.shown(table)]) for table in TABLES),
    ],
)
def test_a_table_is_found_as_it_is_typed(typed, meant):
    assert list(map(names.shown, names.matching("table", typed, TABLES))) == meant


@pytest.mark.parametrize("typed", ["log", "ORDERS", '"LOG"', '"ord*"', "order", 'x"', "a.b.c", "("])
def test_an_ambiguous_or_unknown_name_is_never_guessed(typed):
    with pytest.raises(Failure):
        names.matching("table", typed, TABLES)


@pytest.mark.parametrize(
    "words",
    [
        "-d app",
        "--to 3:00",
        "-d app --to 3:00 --before 1:0/10",
        "-d app --to 2999-01-01T00:00",
        "-d app --to '1/2/2026 3:00'",
        "-d app --before 3:00",
        "-d app --to 3:00 --column total",
        "-d app --to 3:00 --as-schema old",
        "-d app --to 3:00 -t a --as-schema ''",
        "-d app --to 3:00 -t a --as-schema public",
        "-d app --to 3:00 -t a --as-schema old --replace",
        "-d app --to 3:00 --replace",
        "-d app --to 3:00 --column a.b --replace",
        "--list --replace",
        "-d app --to 3:00 -t ''",
        "-d app --diverged yesterday",
        "-d app --diverged 20261224T164005Z --to 3:00",
        "-d app --to 3:00 -o -",
        "--list --since never",
    ],
)
def test_what_cannot_work_is_refused_before_the_inventory_is_read(words):
    assert "BadArgument" in CliRunner().invoke(main, ["extract", *shlex.split(words)]).stderr


@pytest.mark.parametrize(
    ("lost", "options"),
    [
        (
            {"table": 'public."A b"', "sequence": "public.s"},
            ["--table", 'public."A b"', "--table", "public.s"],
        ),
        ({"column": 'public."a.b"."c.d"'}, ["--column", 'public."a.b"."c.d"']),
        ({"schema": "s", "table": "s.t", "column": "p.t.c"}, ["--schema", "s", "--column", "p.t.c"]),
        ({"schema": "s", "table": "s.t"}, ["--schema", "s"]),
        ({"database": "app"}, []),
    ],
)
def test_the_list_ends_with_the_command_for_the_last_drop(lost, options, capsys):
    objects = [{"action": "dropped", "kind": kind, "name": name} for kind, name in lost.items()]
    drop = {"id": "1:0/10", "time": "", "database": "app", "objects": objects}

    report.drops({"since": "", "until": "", "gaps": [], "drops": [drop]})

    typed = shlex.split(capsys.readouterr().out.partition("primacy extract")[2])
    assert typed == ["--before", "1:0/10", "--database", "app", *options]


def test_a_commit_that_drops_and_truncates_gets_a_command_for_each(capsys):
    objects = [
        {"action": action, "kind": "table", "name": f"s.{action}"} for action in ("dropped", "truncated")
    ]
    drop = {"id": "1:0/10", "time": "", "database": "app", "objects": objects}

    report.drops({"since": "", "until": "", "gaps": [], "drops": [drop]})

    commands = [line.partition("--database app ")[2] for line in capsys.readouterr().out.splitlines()[-2:]]
    assert commands == ["--table s.dropped", "--table s.truncated --as-schema recovered"]


@pytest.mark.parametrize(
    ("more", "is_warned"), [([], True), (["--as-schema=old"], False), (["--replace"], False)]
)
def test_a_table_that_still_exists_causes_a_warning_before_the_launch(tmp_path, monkeypatch, more, is_warned):
    plan = {"time_us": 0, "takes_s": 1, "doubts": [], "existing": ["public.orders"]}
    monkeypatch.setattr(command, "choose", Mock())
    monkeypatch.setattr(command, "_ask", Mock(return_value=plan))
    words = ["-d", "app", "-t", "orders", "--to", "now", "-o", str(tmp_path), "--dry-run", *more]

    result = CliRunner().invoke(command.extract, words, obj=Mock())

    assert (result.exit_code, "public.orders" in result.stderr) == (0, is_warned)


@pytest.mark.parametrize(("left", "status"), [("undo.sql.gz", 0), ("dependents.sql", 1), ("dump", 1)])
def test_only_an_earlier_undo_script_does_not_stop_an_extraction(tmp_path, monkeypatch, left, status):
    plan = {"time_us": 0, "takes_s": 1, "doubts": [], "existing": []}
    monkeypatch.setattr(command, "choose", Mock())
    monkeypatch.setattr(command, "_ask", Mock(return_value=plan))
    (tmp_path / f"nightly.{left}").touch()
    words = ["-d", "app", "--to", "now", "-o", str(tmp_path / "nightly.dump"), "--dry-run"]

    assert CliRunner().invoke(command.extract, words, obj=Mock()).exit_code == status


def test_an_earlier_undo_script_is_kept_under_another_name(tmp_path):
    script = tmp_path / "nightly.undo.sql.gz"
    script.write_text("old")
    described = {"bytes": 3, "sha256": hashlib.sha256(b"new").hexdigest()}
    instance = Mock(dump=lambda *_: {"files": {command.SCRIPT: described}}, read=lambda *_: [b"new"])

    command._dump_and_download(instance, {}, {command.SCRIPT: script})

    assert [file.read_text() for file in (script, *tmp_path.glob("*.old"))] == ["new", "old"]


def test_the_names_go_with_the_plan_and_its_warnings_come_before_the_launch(tmp_path, monkeypatch):
    def ask(_cluster, _node, _step, request):
        return {"time_us": 0, "takes_s": 1, "doubts": [f"no {request['names']['tables'][0]}"], "existing": []}

    monkeypatch.setattr(command, "choose", Mock())
    monkeypatch.setattr(command, "_ask", ask)
    monkeypatch.setattr(command, "launched", Mock(side_effect=KeyboardInterrupt))
    words = ["-d", "app", "-t", "ordrs", "--to", "now", "-o", str(tmp_path)]

    assert "WARNING: no ordrs" in CliRunner().invoke(command.extract, words, obj=Mock()).stderr


def breaking(error):
    def read(offset):
        yield CONTENT[offset : offset + 4]
        raise error

    return read


@pytest.mark.parametrize("error", [Interrupted("host", "lost"), OSError(errno.ENOSPC, "full")])
def test_a_download_continues_where_it_broke_off(tmp_path, monkeypatch, error):
    monkeypatch.setattr(download, "RETRY_S", 0)

    file = download.download(breaking(error), EXPECTED, tmp_path / "a.dump", Screen())

    assert (file.name, file.read_bytes(), file.stat().st_mode & 0o777) == ("a.dump", CONTENT, 0o600)


@pytest.mark.parametrize(
    "read", [breaking(KeyboardInterrupt()), breaking(OSError(errno.EIO, "")), lambda _: [CONTENT[::-1]]]
)
def test_a_failed_download_leaves_no_file(tmp_path, read):
    with pytest.raises((Failure, KeyboardInterrupt)):
        download.download(read, EXPECTED, tmp_path / "a.dump", Screen())

    assert list(tmp_path.iterdir()) == []


def test_an_existing_file_is_refused_and_one_that_appears_later_is_kept(tmp_path):
    theirs = tmp_path / "a.dump"
    theirs.write_bytes(b"theirs")

    with pytest.raises(Failure):
        download.require_new(theirs)
    ours = download.download(lambda _: [CONTENT], EXPECTED, theirs, Screen())

    assert (theirs.read_bytes(), ours.read_bytes()) == (b"theirs", CONTENT)


def test_an_output_that_cannot_be_written_is_refused_before_a_node_is_asked(tmp_path):
    words = ["extract", "-d", "app", "--to", "now", "-o", str(tmp_path / "missing/a.dump")]

    assert "CannotWrite" in CliRunner().invoke(main, words).stderr
