"""`primacy migrate --physical` against scripted nodes. tests/contract and tests/lab have real ones."""

import json
import re

import pytest
from click.testing import CliRunner

from primacy.cli.cluster.connection import Cluster, Result
from primacy.cli.cluster.inventory import Host, Inventory
from primacy.cli.commands.migrate import physical, physical_record, preview
from primacy.cli.console.errors import Failure, Interrupted
from primacy.cli.main import main

FROM = ("--physical", "--from", "postgresql://postgres:hunter2@10.0.1.5,10.0.2.5")
SOURCE = {
    "agent": {"servers": [{"host": "10.0.1.5"}]},
    "networks": ["10.0.1.5/32"],
    "is_patroni": True,
    "locales": ["de_DE.UTF-8"],
    "settings": {"work_mem": "5120"},
}
BEHAVIOR = {"configured": {"app.key": "hunter2"}}
LINES = {"postgresql_settings": {"log_statement": "ddl"}}
PROMOTE = {"on": "", "commands": ["patronictl promote-cluster shop --force"]}


class Nodes:
    def __init__(self, secrets):
        self.secrets = secrets
        self.calls = []
        self.plays = []  # whether site.yml found a source
        self.play_fails = False
        self.holder = "db1"
        self.answers = {
            "check": {"findings": [], "databases": ["shop"], "source": SOURCE, "behavior": BEHAVIOR},
            "prepare": {"source": SOURCE, "created_roles": ["primacy_move_in"]},
            "compare": {"different": []},
            "status": {"clients_on": "neither"},
            "begin": {"token": "7", "action": None},
            "back": {"action": PROMOTE},
            "finish": {},
            "disconnect": {},
        }

    def run(self, host, argv, _timeout_s=0, stdin=""):
        if argv[0] == "failoverctl":
            return Result(host.name, 0, json.dumps({"holder": self.holder}).encode(), "")
        step = argv[len(physical.PROGRAM)]
        self.calls.append((step, " ".join(argv), stdin))
        answer = self.answers.get((host.name, step), self.answers.get(step))
        if isinstance(answer, BaseException):
            raise answer
        return Result(host.name, int("error" in answer), json.dumps(answer).encode(), "")

    def play(self, *_):
        self.plays.append((self.secrets / "move-in.json").exists())
        if self.play_fails:
            raise Failure("Canceled", "site.yml was interrupted", "Repeat the command.")


@pytest.fixture
def nodes(monkeypatch, tmp_path):
    nodes = Nodes(tmp_path)
    (tmp_path / "passwords").mkdir()
    for name in ("replication", "rewind", "app"):
        (tmp_path / "passwords" / name).write_text(f"of {name}\n")
    hosts = tuple(Host(name, "db", "i-1", "", "running", (), 1) for name in ("db1", "db2"))
    inventory = Inventory("shop", "eu", tmp_path, hosts, settings={"primacy_move_in": True})
    monkeypatch.setattr("primacy.cli.cluster.inventory.read", lambda _: inventory)
    monkeypatch.setattr(Cluster, "run", lambda _, *args: nodes.run(*args))
    monkeypatch.setattr(physical, "play", nodes.play)
    monkeypatch.setattr(preview, "preview", lambda *_: preview.Preview([], [], LINES, ["work_mem"]))
    monkeypatch.setattr(physical_record, "render", lambda *_: (dict.fromkeys(physical_record._DECLARED), ""))
    return nodes


def migrate(*args):
    return CliRunner().invoke(main, ["migrate", *args], catch_exceptions=False)


@pytest.mark.guard
def test_the_superusers_password_reaches_the_nodes_only_on_standard_input_and_is_not_kept(nodes):
    done = migrate("start", *FROM)

    assert (done.exit_code, nodes.plays) == (0, [True])
    assert all("hunter2" in stdin and "hunter2" not in argv for _, argv, stdin in nodes.calls)
    kept = [file.read_text() for file in nodes.secrets.rglob("*") if file.is_file()]
    assert "hunter2" not in "".join((done.output, *kept))
    assert json.loads(nodes.calls[0][2])["declared_roles"] == {"app": ["app", "of app"]}


def test_an_error_that_only_one_node_finds_keeps_the_source_unchanged(nodes):
    finding = {"severity": "error", "check": "hba", "message": "refuses db2", "hint": "Admit it."}
    failed = {"error": "CheckFailed", "message": "1 error", "remedy": "", "findings": [finding]}
    nodes.answers["db2", "check"] = failed

    done = migrate("start", *FROM, "--json")

    assert (done.exit_code, json.loads(done.stdout)["findings"]) == (1, [finding])
    assert ({step for step, *_ in nodes.calls}, nodes.plays) == ({"check"}, [])


@pytest.mark.guard
def test_a_failed_check_prints_the_inventorys_lines_but_not_the_sources_settings(nodes):
    nodes.answers["check"] |= {"error": "CheckFailed", "message": "1 error", "remedy": ""}

    text, as_json = migrate("check", *FROM).output, migrate("check", *FROM, "--json").output

    assert ("postgresql_settings:\n  log_statement: ddl" in text, "hunter2" in text + as_json) == (
        True,
        False,
    )


@pytest.mark.guard
@pytest.mark.parametrize("is_accepted", [False, True])
def test_an_unlogged_table_that_is_newer_than_the_start_refuses_the_switch(nodes, is_accepted):
    nodes.answers["prepare"] = {"source": SOURCE | {"may_lose_unlogged": is_accepted}, "created_roles": []}
    migrate("start", *FROM)
    nodes.answers["status"] = {"clients_on": "source", "nodes": [{"name": "db1", "state": "streaming"}]}
    nodes.answers["open"] = {"unlogged": ["shop.public.cache"]}

    assert (migrate("switch").exit_code == 0) == is_accepted


def test_what_the_inventory_declares_is_not_adopted(nodes):
    migrate("start", *FROM)

    assert "work_mem" not in (nodes.secrets / "adopted.conf").read_text()


def test_a_node_without_this_release_is_refused_before_any_change(nodes, monkeypatch):
    missing = Result("db1", 1, b"", f"sudo: {physical.PROGRAM[0]}: command not found")
    monkeypatch.setattr(Cluster, "run", lambda *_: missing)

    assert json.loads(migrate("start", *FROM, "--json").stdout)["error"] == "ReleaseMissing"
    assert nodes.plays == []


def test_a_cluster_that_awaits_its_source_answers_without_waiting_for_a_primary(nodes):
    nodes.holder = ""

    status = migrate("status", "--json")
    refusals = [json.loads(migrate(*words, "--json").stdout) for words in (["check", *FROM[1:]], ["switch"])]

    assert (status.exit_code, json.loads(status.stdout)["phase"], nodes.calls) == (0, "none", [])
    assert [one["error"] for one in refusals] == ["NoDatabase", "NoDatabase"]


def test_the_lines_for_pg_hba_are_printed_once_for_all_nodes(nodes):
    for name in ("db1", "db2"):
        findings = [
            {"severity": "error", "check": check, "message": f"{check} of {name}", "hint": "The same."}
            for check in ("hba", "disk")
        ]
        failed = {"error": "CheckFailed", "message": "", "remedy": "", "findings": findings}
        nodes.answers[name, "check"] = failed

    answer = json.loads(migrate("check", *FROM, "--json").stdout)

    assert sorted(one["check"] for one in answer["findings"]) == ["disk", "disk", "hba"]


def test_status_says_how_to_continue_a_start_that_has_not_reached_the_nodes(nodes):
    nodes.play_fails = True
    migrate("start", *FROM)
    nodes.answers["status"] = {"error": "NoMigration", "message": "knows of none", "remedy": ""}
    hint = json.loads(migrate("status", "--json").stdout)["hint"]

    nodes.play_fails = False
    assert migrate(*hint.split("`")[1].split()[2:]).exit_code == 0


@pytest.mark.parametrize(("server", "is_told"), [("standby of this cluster", True), ("standby", False)])
def test_status_names_the_ways_out_if_the_source_was_demoted_and_not_if_it_fails_over(nodes, server, is_told):
    migrate("start", *FROM)
    idle = {"phase": "replicating", "nodes": [], "streaming": True, "lag_bytes": 0, "problem": None}
    nodes.answers["status"] |= idle | {"servers": [{"host": "10.0.1.5", "state": server}]}

    assert ("migrate switch --yes" in migrate("status").stdout) == is_told


def test_an_interrupted_start_and_finish_continue_without_options(nodes):
    nodes.play_fails = True
    assert migrate("start", *FROM).exit_code == 1
    nodes.play_fails = False
    assert migrate("start").exit_code == 0

    nodes.play_fails = True
    assert migrate("finish", "--yes").exit_code == 1
    (nodes.secrets / "passwords/replication").write_text("generated anew")
    nodes.play_fails = False
    assert migrate("finish", "--yes").exit_code == 0

    assert nodes.plays == [True, True, False, False]
    assert sorted(file.name for file in nodes.secrets.iterdir()) == [
        "adopted-locales",
        "adopted.conf",
        "passwords",
    ]
    assert sorted(file.name for file in (nodes.secrets / "passwords").iterdir()) == ["app", "replication"]


@pytest.mark.guard
@pytest.mark.parametrize("verb", ["switch", "back", "finish", "abort"])
def test_without_yes_a_verb_changes_nothing(nodes, verb):
    nodes.answers["abort"] = {}
    migrate("start", *FROM)
    nodes.calls.clear()

    assert migrate(verb).exit_code == 0
    assert all(step == "status" or "--dry-run" in argv for step, argv, _ in nodes.calls)
    assert nodes.plays == [True]


@pytest.mark.guard
def test_back_names_the_promotion_only_when_a_node_has_confirmed_it(nodes):
    migrate("start", *FROM)
    assert PROMOTE["commands"][0] in migrate("back", "--yes").stdout

    nodes.answers["back"] = Interrupted("db1", "the connection was lost")
    done = migrate("back", "--yes")

    assert (done.exit_code != 0, "patronictl" in done.output) == (True, False)


@pytest.mark.parametrize(
    "words", [("check", *FROM, "--database=shop"), ("verify", "--physical", "--accept-definitions")]
)
def test_what_only_a_logical_migration_has_is_refused(nodes, words):
    assert (migrate(*words).exit_code, nodes.calls) == (2, [])


def test_verify_names_what_the_switch_will_rebuild(nodes):
    migrate("start", *FROM)
    nodes.answers["verify"] = {"checked": 2, "notes": ["The pause includes rebuilding shop.public.ranges."]}

    done = migrate("verify")

    assert (done.exit_code, "shop.public.ranges" in done.output) == (0, True)


@pytest.mark.parametrize(
    ("times", "shown"),
    [
        ({"pause_s": 2.5, "demotion_s": 1.5}, ["2.5", "1.5"]),
        ({"pause_s": 2.5}, ["2.5"]),
        ({"pause_s": None, "demotion_s": None}, []),
    ],
    ids=["measured", "by 0.4.0", "not seen"],
)
def test_a_switch_reports_only_the_times_that_the_node_has_measured(nodes, times, shown):
    migrate("start", *FROM)
    nodes.answers["complete"] = {"primary": "db1", "notes": [], **times}

    assert re.findall(r"([\d.]+) s\b", migrate("switch", "--yes").stdout) == shown
