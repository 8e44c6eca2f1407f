"""Commands that end sessions or lose data show their effect, ask for confirmation, and are sent once."""

from __future__ import annotations

import json
import os
import pwd
from typing import Any

import pytest
from tests.support.one_agent import OneAgent

from failover_agent.errors import FenceRefused
from primacy.node.primary_change import NEWS_S
from primacy_base.common.typed_commands import CTL_VARIABLE, PROGRAM_VARIABLE

LOST = {
    "lease_lsn": "0/5000000",
    "lease_timeline": "3",
    "lsn": "0/4000000",
    "timeline": "3",
    "bytes": 1 << 24,
}
BY = {"by": "alice", "reason": ""}
DRY_RUN, ORDER = {"to": "db2", "accept_loss": False}, {"to": "db2", "accept_loss": True, **BY}
FIELDS = {"error", "object", "value", "expected", "remedy", "message"}
NOT_RUNNING = FenceRefused.about("fence of db1", value="db2 waits for nobody", expected="one", hint="Look.")


@pytest.fixture
def behind(agent: OneAgent, monkeypatch: pytest.MonkeyPatch) -> OneAgent:
    """An agent that lets db2 take over with data loss."""
    monkeypatch.setenv("PRIMACY_OPERATOR", "alice")

    def failover(body: dict[str, Any]) -> dict[str, Any]:
        done = body["accept_loss"]
        result = {
            "ok": True,
            "done": done,
            "target": body["to"],
            "lost": LOST,
            "waits_for": "failover is paused",
        }
        return result | ({"epoch": 8} if done else {})

    agent.answers["/failover"] = failover
    agent.answers["/unfence"] = lambda body: {"ok": True, "node": body["name"], "instance": "i-1"}
    agent.answers["/confirm-fenced"] = lambda body: {"ok": True, "node": body["name"]}
    agent.answers["/cluster"] = lambda _: {"holder": "db1", "members": [{"name": "db2"}]}
    agent.answers["/switchover"] = lambda _: {"ok": True, "from": "db1", "target": "db2", "outage_s": 0.4}
    return agent


def given(agent: OneAgent) -> list[tuple[str, dict[str, Any]]]:
    """Return the requests that would change something."""
    return [
        (p, body) for p, body in agent.requests if p not in ("/cluster", "/await-writer") and body != DRY_RUN
    ]


def test_without_accept_loss_a_failover_only_shows_the_loss(behind: OneAgent) -> None:
    done = behind.run("failover", "--to", "db2", "--yes")

    assert (done.exit_code, done.stdout, behind.requests) == (1, "", [("/failover", DRY_RUN)])
    assert "recorded 0/5000000 on timeline 3, db2 has 0/4000000 on timeline 3: 16777216 bytes" in done.stderr
    assert "is blocked: failover is paused" in done.stderr
    assert "--accept-loss" in done.stderr


@pytest.mark.guard
@pytest.mark.parametrize("consent", [("--accept-loss",), ("--force",), ("--force", "--accept-loss")])
def test_a_dry_run_of_a_failover_promotes_no_node(behind: OneAgent, consent: tuple[str, ...]) -> None:
    done = behind.run("failover", "--to", "db2", *consent, "-y", "--dry-run", "--json")

    assert (done.exit_code, given(behind)) == (0, [])
    assert json.loads(done.stdout)["target"] == "db2"


@pytest.mark.guard
def test_a_dry_run_of_a_rebuild_only_checks(agent: OneAgent) -> None:
    agent.answers["/reinit"] = lambda _: {"ok": True, "step": "checked", "source": "db1", "warnings": []}

    done = agent.run("reinit", "db2", "-y", "--dry-run", "--json")

    assert (done.exit_code, json.loads(done.stdout)["source"]) == (0, "db1")
    assert [body["step"] for _, body in agent.requests] == ["check"]


@pytest.mark.guard
@pytest.mark.parametrize(
    ("words", "begun"), [(("--delta",), []), (("--delta", "-y"), [True]), (("-y",), [False])]
)
def test_a_rebuild_overwrites_only_with_the_option_and_a_yes(
    agent: OneAgent, words: tuple[str, ...], begun: list[bool]
) -> None:
    checked = {"ok": True, "step": "checked", "source": "db1", "warnings": []}
    agent.answers["/reinit"] = lambda body: checked | {"delta": body["delta"]}

    done = agent.run("reinit", "db2", "--no-wait", *words)

    assert [body["delta"] for _, body in agent.requests if body["step"] == "begin"] == begun
    assert ("old data is kept, not even" in done.stderr) is ("--delta" in words)


def test_a_delta_is_refused_for_an_agent_of_0_4_0_which_would_ignore_it(agent: OneAgent) -> None:
    agent.answers["/reinit"] = lambda _: {"ok": True, "step": "", "source": "db1", "warnings": []}

    done = agent.run("reinit", "db2", "--delta", "-y", "--json")

    assert json.loads(done.stdout)["error"] == "ReinitRefused"
    assert [body["step"] for _, body in agent.requests] == ["look"]


@pytest.mark.parametrize(
    ("variables", "fields"),
    [
        ([PROGRAM_VARIABLE], {"error", "message", "remedy"}),
        ([PROGRAM_VARIABLE, CTL_VARIABLE], FIELDS),
        ([], FIELDS),
    ],
    ids=["primacy", "primacy ctl", "failoverctl"],
)
def test_an_error_has_the_form_of_the_program_that_was_typed(
    behind: OneAgent, monkeypatch: pytest.MonkeyPatch, variables: list[str], fields: set[str]
) -> None:
    for name in variables:
        monkeypatch.setenv(name, "primacy")
    behind.answers["/switchover-check"] = lambda _: {"ok": False, "why": "db2 is not streaming"}

    refused = json.loads(behind.run("switchover", "--dry-run", "--json").stdout)
    unaccepted = json.loads(behind.run("failover", "--to", "db2", "--json").stdout)

    assert (refused.keys(), refused["message"]) == (fields, "db2 is not streaming")
    assert unaccepted["lost"] == LOST


def test_json_shows_the_loss_before_it_is_accepted(behind: OneAgent) -> None:
    done = behind.run("failover", "--to", "db2", "--json")

    result = json.loads(done.stdout)
    assert (done.exit_code, given(behind)) == (1, [])
    assert result.keys() == FIELDS | {"done", "target", "lost", "waits_for"}
    assert (result["error"], result["done"], result["lost"]) == ("LossNotAccepted", False, LOST)
    assert "--accept-loss" in result["remedy"]


WAITS = {"answer_within_s": NEWS_S}
ORDERS = {
    "failover": (("failover", "--to", "db2", "--accept-loss"), ("/failover", ORDER | WAITS), "permanently?"),
    "unfence": (("unfence", "db1"), ("/unfence", {"name": "db1"}), "Let db1 rejoin"),
    "confirm-fenced": (("confirm-fenced", "db1"), ("/confirm-fenced", {"name": "db1"}), "Are you sure"),
    "switchover": (
        ("switchover", "--to", "db2"),
        ("/switchover", {"to": "db2", "may_lose": [], **BY, **WAITS}),
        "from db1 to db2?",
    ),
}
every_order = pytest.mark.parametrize(("args", "order", "question"), list(ORDERS.values()), ids=list(ORDERS))
Order = tuple[str, dict[str, Any]]


@every_order
def test_without_a_terminal_no_command_is_sent(
    behind: OneAgent, args: tuple[str, ...], order: Order, question: str
) -> None:
    done = behind.run(*args)

    assert (done.exit_code, done.stdout, given(behind)) == (1, "", [])
    assert "cannot prompt without a terminal" in done.stderr
    assert "--yes" in done.stderr
    assert question not in done.stderr


@every_order
@pytest.mark.parametrize("typed", ["n\n", "\n", "\x04"], ids=["no", "nothing", "end of input"])
def test_a_declined_prompt_changes_nothing(
    behind: OneAgent, args: tuple[str, ...], order: Order, question: str, typed: str
) -> None:
    done = behind.run(*args, terminal=typed)

    assert (done.exit_code, done.stdout, given(behind)) == (1, "", [])
    assert question in done.stderr
    assert "not confirmed" in done.stderr


@every_order
def test_a_confirmed_command_is_sent_once(
    behind: OneAgent, args: tuple[str, ...], order: Order, question: str
) -> None:
    done = behind.run(*args, terminal="y\n")

    assert (done.exit_code, given(behind)) == (0, [order]), done.output
    assert question in done.stderr


@every_order
def test_the_yes_flag_skips_the_prompt(
    behind: OneAgent, args: tuple[str, ...], order: Order, question: str
) -> None:
    done = behind.run(*args, "--yes")

    assert (done.exit_code, given(behind)) == (0, [order]), done.output
    assert question not in done.output


@every_order
def test_the_result_is_one_json_document(
    behind: OneAgent, args: tuple[str, ...], order: Order, question: str
) -> None:
    done = behind.run(*args, "--yes", "--json")

    assert done.exit_code == 0
    assert json.loads(done.stdout).items() >= behind.answers[order[0]](order[1]).items()


@every_order
def test_a_refusal_is_printed_as_json_fields_and_as_text(
    behind: OneAgent, args: tuple[str, ...], order: Order, question: str
) -> None:
    original = behind.answers[order[0]]
    behind.answers[order[0]] = lambda body: original(body) if body == DRY_RUN else NOT_RUNNING.refusal("it")

    people, programs = behind.run(*args, "--yes"), behind.run(*args, "--yes", "--json")

    assert (people.exit_code, people.stdout, programs.exit_code) == (1, "", 1)
    assert json.loads(programs.stdout) == NOT_RUNNING.fields()
    for done in (people, programs):
        assert done.stderr.endswith("db2 waits for nobody; expected one\nHINT: Look.\n")


def test_the_loss_is_shown_before_the_prompt(behind: OneAgent) -> None:
    done = behind.run("failover", "--to", "db2", "--accept-loss", terminal="y\n")

    assert 0 < done.stderr.index("16777216 bytes are missing") < done.stderr.index("permanently?")
    assert done.stdout == "db2 is the primary in epoch 8; DynamoDB records the loss\n"


def test_a_switchover_names_the_slots_that_its_target_lacks_and_the_outage(behind: OneAgent) -> None:
    members = [{"name": "db2", "lost_logical_slots": ["cdc"]}, {"name": "db3", "lost_logical_slots": ["x"]}]
    behind.answers["/cluster"] = lambda _: {"holder": "db1", "members": members}

    done = behind.run("switchover", "--to", "db2", terminal="y\n")

    assert 0 < done.stderr.index("logical slots cdc\n") + 1 < done.stderr.index("Switch over")
    assert "db3" not in done.stderr
    assert done.stdout == "db1 → db2, 0.40 s without a primary\n"


def test_a_switchover_adds_the_time_until_clients_reached_the_new_primary(behind: OneAgent) -> None:
    result = {"ok": True, "from": "db1", "target": "db2", "outage_s": 0.4, "reached_after_s": 2.0}
    behind.answers["/switchover"] = lambda _: result

    done = behind.run("switchover", "--yes", "--json")

    assert json.loads(done.stdout)["clients_outage_s"] == 2.4


@pytest.mark.parametrize("args", [("status",), ("config",), ("pause",), ("doctor",)])
def test_an_unreadable_configuration_is_reported_as_json(agent: OneAgent, args: tuple[str, ...]) -> None:
    agent.config.unlink()

    done = agent.run(*args, "--json")

    result = json.loads(done.stdout)
    [problem] = result["problems"] if args == ("doctor",) else [result]
    assert done.exit_code == 1
    assert problem.keys() == FIELDS
    assert (problem["error"], problem["object"]) == ("ConfigRefused", str(agent.config))
    assert all(problem.values())


def test_an_unreachable_agent_is_reported_as_json(agent: OneAgent) -> None:
    agent.socket.unlink()

    done = agent.run("status", "--json")

    result = json.loads(done.stdout)
    assert (done.exit_code, result["error"]) == (1, "NoAgent")
    assert all(result.values())


@pytest.mark.parametrize("kind", ["switchover", "failover"])
def test_the_reason_is_sent_as_one_line_without_control_characters(behind: OneAgent, kind: str) -> None:
    behind.run(*ORDERS[kind][0], "--yes", "--reason", 'new "kernel"\n\x1b[2J für $HOME')

    assert [body["reason"] for _, body in given(behind)] == ['new "kernel" [2J für $HOME']


def test_the_operator_is_the_one_named_else_who_ran_sudo_else_the_user(
    behind: OneAgent, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("SUDO_USER", "bob")
    for variable in ("PRIMACY_OPERATOR", "SUDO_USER", "NOTHING"):
        behind.run("switchover", "--yes")
        monkeypatch.delenv(variable, raising=False)

    assert [body["by"] for _, body in given(behind)] == ["alice", "bob", pwd.getpwuid(os.getuid()).pw_name]


@pytest.mark.parametrize("replaceable", [True, False])
def test_a_switchover_warns_while_no_standby_could_replace_the_new_primary(
    behind: OneAgent, replaceable: bool
) -> None:
    behind.answers["/switchover"] = lambda _: {"ok": True, "target": "db2", "replaceable": replaceable}

    done = behind.run("switchover", "--yes")

    assert (done.exit_code, "sync set of db2" in done.stderr) == (0, not replaceable)


@pytest.mark.guard
@pytest.mark.parametrize(("failover_slots", "sent"), [([], []), (["cdc"], [[]])])
def test_keep_slots_refuses_at_once_unless_the_slot_may_still_be_synchronized(
    behind: OneAgent, failover_slots: list[str], sent: list[list[str]]
) -> None:
    standbys = [{"name": "db2", "lost_logical_slots": ["cdc"]}]
    checked = {"ok": True, "target": "db2", "standbys": standbys, "failover_slots": failover_slots}
    behind.answers["/switchover-check"] = lambda _: checked

    done = behind.run("switchover", "--keep-slots", "--yes", "--json")

    assert [body["may_lose"] for path, body in behind.requests if path == "/switchover"] == sent
    assert json.loads(done.stdout).get("error") == (None if sent else "LogicalSlotsLost")


@pytest.mark.guard
@pytest.mark.parametrize(
    ("options", "typed", "may_lose"),
    [(["--yes"], None, []), ([], "y\n", ["cdc"]), (["--yes", "--lose-logical-slots"], None, None)],
)
def test_a_slot_needs_the_option_or_a_yes_to_the_question_that_names_it(
    behind: OneAgent, options: list[str], typed: str | None, may_lose: list[str] | None
) -> None:
    members = [{"name": "db2", "lost_logical_slots": ["cdc"]}]
    behind.answers["/cluster"] = lambda _: {"holder": "db1", "members": members}

    behind.run("switchover", *options, terminal=typed)

    assert [body.get("may_lose") for _, body in given(behind)] == [may_lose]


def test_slots_cannot_be_both_kept_and_given_up(behind: OneAgent) -> None:
    done = behind.run("switchover", "--yes", "--keep-slots", "--lose-logical-slots")

    assert (done.exit_code, given(behind)) == (2, [])


@pytest.mark.parametrize(("lacking", "status"), [([], 0), (["cdc"], 1)])
def test_a_dry_run_that_keeps_slots_says_that_it_would_wait_for_them(
    behind: OneAgent, lacking: list[str], status: int
) -> None:
    standbys = [{"name": "db2", "can_take_over": True, "lost_logical_slots": lacking}]
    checked = {"ok": True, "possible": True, "from": "db1", "target": "db2", "unlogged_tables": []}
    behind.answers["/switchover-check"] = lambda _: (
        checked | {"standbys": standbys, "failover_slots": ["cdc"]}
    )

    done = behind.run("switchover", "--keep-slots", "--dry-run")

    assert (done.exit_code, "would wait" in done.stdout) == (status, bool(lacking))
