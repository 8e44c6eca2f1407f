"""`primacy migrate` against scripted nodes, for what real ones do only by chance. tests/lab has real ones."""

import json
from dataclasses import replace
from pathlib import Path
from unittest.mock import Mock

import pytest
from click.testing import CliRunner

from primacy.cli.cluster.connection import Cluster, Result
from primacy.cli.cluster.inventory import Host, Inventory
from primacy.cli.commands.migrate import generations, remote, report, steps
from primacy.cli.console.errors import Failure, Interrupted, Unreachable
from primacy.cli.main import main
from primacy.node.migrate import commands as node_commands
from primacy.node.migrate import main as node_program

FROM = ("--from", "postgresql://mover:secret@db.example.com")
NONE = {"phase": "none"}
REPLICATING = {
    "phase": "replicating",
    "clients_on": "source",
    "source": "host=db",
    "step": "",
    "generation": False,
    "reverse": True,
    "problem": None,
    "comparison": None,
    "databases": [],
    "bytes": 0,
    "copied_bytes": 0,
    "rate_bytes_per_s": None,
    "left_s": None,
}
STARTED = {"findings": [], "databases": ["shop"]}
WORKING = {"done": False, "step": "working"}
BLUE, GREEN = ("db1", "db2"), ("db201", "db202")


def done(**result):
    return {"done": True, "step": "", "result": {"ok": True, **result}}


def refusal(code, **more):
    """As the service stores it."""
    return {"ok": False, "code": code, "message": "why", "hint": "how", **more}


def error(name, **more):
    return {**Failure(name, "why", "how").fields(), **more}


class Nodes:
    """Each verb has a list of answers, whose last one repeats. An answer may be an error or a function."""

    def __init__(self):
        self.answers = {"status": [REPLICATING], "request": [{"id": "7"}], "follow": [done()]}
        self.primaries = {"db1", "db201"}
        self.with_clients = BLUE
        self.names = BLUE
        self.dead, self.enabled = set(), set()
        self.calls, self.generations, self.targets = [], [], []

    def inventory(self):
        host = Host("", "db", "i-1", "", "running", (), 1)
        hosts = (replace(host, name=name, group="db" if name in BLUE else "db_next") for name in self.names)
        return Inventory("primacy", "eu", Path(), tuple(hosts))

    def run(self, host, argv, _timeout_s=0, stdin=""):
        name, line = host.name, " ".join(argv)
        if name in self.dead:
            raise Unreachable(name, "no answer")
        if "--run=" in line:  # an earlier release, which cannot follow a check
            return Result(name, 2, b"", "No such command")
        if argv[0] == "failoverctl":
            (holder,) = self.primaries & set(BLUE if name in BLUE else GREEN)
            status = {"holder": holder, "clients": name in self.with_clients}
            return Result(name, 0, json.dumps(status).encode(), "")
        self.calls.append((name, line, stdin))
        if remote.UNIT in line:
            if tuple(argv) == remote.ENABLE:
                self.enabled.add(name)
            elif "disable" in argv:
                self.enabled.discard(name)
            return Result(name, int(argv[1] == "is-enabled" and name not in self.enabled), b"", "")
        answers = self.answers[argv[argv.index(remote.PROGRAM[-1]) + 1]]
        answer = answers.pop(0) if answers[1:] else answers[0]
        answer = answer() if callable(answer) else answer
        if isinstance(answer, BaseException):
            raise answer
        return Result(name, int("error" in answer), json.dumps(answer).encode(), "")

    def callers_of(self, text):
        return [name for name, line, _ in self.calls if text in line]


@pytest.fixture
def nodes(monkeypatch):
    nodes = Nodes()
    monkeypatch.setattr("primacy.cli.cluster.inventory.read", lambda _: nodes.inventory())
    monkeypatch.setattr(Cluster, "run", lambda _, *args: nodes.run(*args))
    monkeypatch.setattr(remote, "AGAIN_S", 0)
    monkeypatch.setattr(steps, "POLL_S", 0)
    monkeypatch.setattr(generations, "check", lambda *_: None)
    monkeypatch.setattr(generations, "register_targets", lambda _, groups: nodes.targets.append(groups))
    for step in ("create", "after_finish", "after_abort"):
        monkeypatch.setattr(generations, step, lambda *_, step=step: nodes.generations.append(step) or {})
    return nodes


def migrate(*args):
    return CliRunner().invoke(main, ["migrate", *args], catch_exceptions=False)


def as_json(*args):
    ran = migrate(*args, "--json")
    answer = json.loads(ran.stdout)
    assert ran.exit_code == int(not answer["ok"])
    if not answer["ok"]:
        assert "code" not in answer
        assert answer["remedy"] == answer["hint"]
    return answer


def test_start_enables_every_node_and_sends_the_password_only_as_input(nodes):
    nodes.answers |= {"status": [NONE], "start": [STARTED]}

    ran = migrate("start", *FROM, "--database", "shop", "--no-reverse")

    (sent,) = (json.loads(stdin) for _, _, stdin in nodes.calls if stdin)
    assert (ran.exit_code, nodes.enabled) == (0, set(BLUE))
    assert ("password=secret" in sent["source"], sent["databases"], sent["reverse"]) == (
        True,
        ["shop"],
        False,
    )
    assert nodes.callers_of("secret") == []
    assert "secret" not in ran.output


def test_a_refused_start_shows_its_findings_and_leaves_no_service(nodes):
    finding = {"severity": "error", "check": "keys", "message": "t\x1b[2J has no key", "hint": "Add one."}
    nodes.answers |= {"status": [NONE], "start": [error("CheckFailed", findings=[finding])]}

    ran = migrate("start", *FROM)

    assert (ran.exit_code, nodes.enabled) == (1, set())
    assert ran.stdout.splitlines() == ["ERROR [keys] t\\x1b[2J has no key", "  HINT: Add one."]


def test_a_refused_start_does_not_stop_the_running_migration(nodes):
    nodes.answers["start"] = [error("Busy")]

    assert as_json("start", *FROM)["error"] == "Busy"
    assert nodes.enabled == set(BLUE)


def test_a_nodes_error_is_printed_with_its_name_and_without_control_characters(nodes):
    nodes.answers["start"] = [error("Busy", message="t\x1b[2J")]

    ran = migrate("start", *FROM)

    assert (ran.exit_code, ran.stderr) == (1, "Error: Busy: t\\x1b[2J\nHINT: how\n")


def test_a_new_migration_needs_every_node_but_copying_again_does_not(nodes):
    nodes.dead = {"db2"}
    nodes.answers |= {"status": [NONE, REPLICATING], "start": [STARTED]}

    assert not as_json("start", *FROM)["ok"]
    assert (nodes.callers_of("migration start"), nodes.enabled) == ([], set())
    assert as_json("start")["ok"]


@pytest.mark.parametrize(
    ("verb", "side"), [("switch", "source"), ("abort", "source"), ("back", "target"), ("finish", "target")]
)
def test_without_yes_only_the_status_is_read(nodes, verb, side):
    nodes.answers["status"] = [REPLICATING | {"clients_on": side}]

    assert as_json(verb)["plan"]
    assert [line.split()[-1] for _, line, _ in nodes.calls] == ["status"]


def test_a_request_is_followed_to_the_next_primary(nodes):
    def power_loss():
        nodes.dead, nodes.primaries = {"db1"}, {"db2"}
        return Interrupted("db1", "the connection was lost")

    nodes.answers["follow"] = [WORKING, power_loss, error("NotPrimary"), done(pause_s=0.25)]

    assert as_json("switch", "--yes")["pause_s"] == 0.25
    assert nodes.callers_of("request") == ["db1"]
    assert nodes.callers_of("follow 7") == ["db1", "db1", "db2", "db2"]


def test_a_cluster_that_stays_without_a_primary_is_a_failure(nodes, monkeypatch):
    monkeypatch.setattr(remote, "FAILOVER_S", 0)
    nodes.dead = set(BLUE)

    answer = as_json("status")
    assert answer["error"] == "Unreachable"


def test_ctrl_c_reports_that_the_work_continues(nodes):
    nodes.answers["follow"] = [KeyboardInterrupt()]

    assert as_json("verify")["hint"] == remote.LATER


@pytest.mark.parametrize(("phase", "restarts"), [("copying", ["db1"]), ("ending", [])])
def test_abort_interrupts_a_long_step_once_but_not_a_running_abort(nodes, phase, restarts):
    nodes.enabled = set(BLUE)
    nodes.answers |= {"status": [REPLICATING | {"phase": phase}], "follow": [WORKING, WORKING, done()]}

    assert as_json("abort", "--yes")["ok"]
    assert (nodes.callers_of("restart"), nodes.enabled) == (restarts, set())


@pytest.mark.parametrize(
    ("args", "granted"),
    [
        ("abort --yes", None),
        ("abort --yes --keep-copy", "keep_copy"),
        ("abort --yes --no-verify", "waive"),
        ("abort --yes --source-is-gone", "source_is_gone"),
        ("finish --yes", None),
        ("finish --yes --no-verify", "waive"),
        ("finish --yes --source-is-gone", "source_is_gone"),
        ("verify", None),
        ("verify --accept-definitions", "waive"),
        ("switch --yes", None),
        ("back --yes", None),
    ],
)
def test_the_service_gets_the_verb_and_only_the_waiver_that_was_typed(nodes, monkeypatch, args, granted):
    nodes.enabled = set(BLUE)
    store = Mock()
    monkeypatch.setattr(node_commands, "Store", lambda _: store)
    assert as_json(*args.split())["ok"]
    (words,) = (line.split()[len(remote.PROGRAM) :] for _, line, _ in nodes.calls if " request " in line)

    node_program._answer(Mock(), node_program._parser().parse_args(words), "")

    (request,) = store.submit.call_args.args
    assert request["verb"] == args.split()[0]
    assert [key for key, value in request.items() if value is True] == ([granted] if granted else [])


def test_a_failed_abort_keeps_the_service_and_both_generations(nodes):
    nodes.names, nodes.enabled = BLUE + GREEN, set(GREEN)
    nodes.answers["follow"] = [done(**refusal("NotReady"))]

    assert as_json("abort", "--yes")["error"] == "NotReady"
    assert (nodes.enabled, nodes.generations) == (set(GREEN), [])


@pytest.mark.parametrize("enabled", [GREEN, ()])
@pytest.mark.parametrize(
    ("with_clients", "right", "wrong"), [(BLUE, "abort", "finish"), (GREEN, "finish", "abort")]
)
def test_after_an_interruption_only_the_generation_without_clients_is_retired(
    nodes, enabled, with_clients, right, wrong
):
    nodes.names, nodes.with_clients, nodes.enabled = BLUE + GREEN, with_clients, set(enabled)
    nodes.answers["status"] = [NONE]

    assert as_json(wrong, "--yes")["error"] == "Refused"
    assert as_json(right, "--yes")["ok"]
    assert nodes.generations == [f"after_{right}"]


def test_no_generation_is_retired_while_neither_has_the_clients(nodes):
    nodes.names, nodes.with_clients = BLUE + GREEN, ()

    assert [as_json(verb, "--yes")["ok"] for verb in ("finish", "abort")] == [False, False]
    assert nodes.generations == []


def test_no_generation_is_created_after_a_failed_check_or_during_a_migration(nodes):
    nodes.answers["check"] = [error("CheckFailed"), STARTED]
    assert as_json("start", "--to-version", "18")["error"] == "CheckFailed"

    nodes.names, nodes.enabled = BLUE + GREEN, set(GREEN)
    assert as_json("start", "--to-version", "18")["error"] == "Busy"
    assert nodes.generations == []


@pytest.mark.parametrize("verb", ["check", "start"])
def test_check_and_start_name_the_refused_settings_together_with_the_findings(nodes, monkeypatch, verb):
    def refuse(*_):
        raise Failure("PlaybookFailed", "a setting", "change it")

    finding = {"severity": "error", "check": "keys", "message": "a table", "hint": "add a key"}
    monkeypatch.setattr(generations, "check", refuse)
    nodes.answers["check"] = [error("CheckFailed", findings=[finding])]

    answer = as_json(verb, "--to-version", "18")

    assert (answer["error"], answer["findings"], nodes.generations) == ("PlaybookFailed", [finding], [])


@pytest.mark.parametrize(
    ("state", "error"), [({"dead": {"db2"}}, "RemoteCommandFailed"), ({"names": BLUE + GREEN}, "Busy")]
)
def test_check_refuses_a_cluster_that_start_refuses(nodes, state, error):
    vars(nodes).update(state)
    nodes.answers |= {"status": [NONE], "check": [STARTED], "start": [STARTED]}

    assert [as_json(verb, *FROM)["error"] for verb in ("check", "start")] == [error, error]


@pytest.mark.parametrize(
    ("phases", "result", "targets"),
    [
        (["replicating"], done(), [("db", "db_next")]),
        (["replicating"], done(**refusal("Differs")), [("db", "db_next"), ("db",)]),
        (["replicating", "switching"], done(**refusal("PeerSilent")), [("db", "db_next")]),
        (["copying"], done(), []),
    ],
)
def test_a_new_generation_is_behind_the_balancer_only_if_it_may_have_the_clients(
    nodes, phases, result, targets
):
    nodes.names = BLUE + GREEN
    nodes.answers |= {"status": [REPLICATING | {"phase": phase} for phase in phases], "follow": [result]}

    as_json("switch", "--yes")

    assert nodes.targets == targets


def test_wait_tolerates_a_transient_problem_but_not_a_lost_slot(nodes):
    passing, lost = (
        REPLICATING | {"problem": refusal(code)} for code in ("OperationalError", "MustCopyAgain")
    )
    nodes.answers["status"] = [REPLICATING | {"phase": "copying"}, passing, REPLICATING, lost]

    assert as_json("status", "--wait") == {"ok": True, **REPLICATING}
    assert as_json("status", "--wait")["error"] == "MustCopyAgain"


def test_watching_prints_each_status_until_ctrl_c(nodes):
    nodes.answers["status"] = [REPLICATING, NONE, KeyboardInterrupt()]

    ran = migrate("status", "--watch", "--json")

    printed = list(map(json.loads, ran.stdout.splitlines()))
    assert (ran.exit_code, printed) == (0, [{"ok": True, **REPLICATING}, {"ok": True, **NONE}])


def test_status_lists_the_largest_unfinished_tables_and_counts_the_rest():
    tables = [{"name": f"t{n}", "state": "waiting", "bytes": n, "copied_bytes": 0} for n in range(500)]
    tables[-1]["state"] = "replicating"
    database = {"name": "shop", "tables": tables, "lag_bytes": None, "lag_s": None, "errors": 0}

    lines = list(report.status(REPLICATING | {"phase": "copying", "databases": [database]}))

    assert [line.split()[1] for line in lines if "waiting" in line] == [f"t{498 - n}" for n in range(10)]
    assert lines[-1] == "and 489 smaller tables"


@pytest.mark.parametrize(
    "args",
    [
        ("check",),
        ("start", "--database", "shop"),
        ("start", *FROM, "--to-version", "18"),
        ("start", "--to-version", "18", "--database", "shop"),
        ("status", "--wait", "--watch"),
        ("abort", "--yes", "--no-verify", "--keep-copy"),
        ("switch", "--yes", "--timeout", "0"),
    ],
)
def test_invalid_options_are_refused_before_any_node_is_called(nodes, args):
    assert (migrate(*args).exit_code, nodes.calls) == (2, [])


@pytest.mark.parametrize(("status", "is_resumed"), [(NONE, True), (REPLICATING, False)])
def test_a_retired_node_that_runs_does_not_stand_in_for_a_later_migration(
    nodes, monkeypatch, status, is_resumed
):
    resumed, nodes.answers["status"] = [], [status]
    monkeypatch.setattr(generations, "resume_retirement", lambda _: resumed.append(1) or True)

    assert as_json("abort", "--yes")["ok"]

    assert (bool(resumed), bool(nodes.callers_of("abort"))) == (is_resumed, not is_resumed)
