"""`primacy teardown --partner` deletes cluster a only once cluster b has the database."""

from __future__ import annotations

import json
from contextlib import nullcontext
from types import SimpleNamespace

import pytest
from click.testing import CliRunner

from primacy.cli.cluster import inventory
from primacy.cli.cluster.connection import Cluster
from primacy.cli.commands.teardown import teardown
from primacy.cli.console.errors import Failure

ALL = ["check", "switchover in a", "detach in b", "delete"]


@pytest.fixture
def steps_of(monkeypatch):
    def run(ours, theirs, failing="", options=("--confirm", "a"), primary="running"):
        a = SimpleNamespace(name="a", inventory=["a"], state=ours, is_stopped=False)
        b = SimpleNamespace(name="b", inventory=["b"], state=theirs)
        steps = []

        def take(step):
            steps.append(step)
            if step == failing:
                raise Failure("RemoteCommandFailed", step, "")
            return ""

        def order(on, verb, *_, variables=(), **__):
            return take(" ".join((*variables, f"{verb} in {on.name}")))

        def play(_name, sources, _e, variables, *check, **_):
            assert (sources, check) in ((["a"], ()), (["a"], ("--check",)))
            backs_up = json.loads(variables).get("teardown_final_snapshot", True)
            take("check" if check else "back up and delete" if backs_up else "delete")

        monkeypatch.setattr("primacy.cli.cluster.pair.partner_of", lambda *_: b)
        monkeypatch.setattr("primacy.cli.cluster.pair.state_of", lambda one: one.state)
        monkeypatch.setattr("primacy.cli.cluster.pair.order", order)
        monkeypatch.setattr("primacy.cli.cluster.operations.locked", lambda *_: nullcontext())
        monkeypatch.setattr("primacy.cli.commands.teardown.play", play)
        monkeypatch.setattr(
            "primacy.cli.commands.teardown.require_primary", lambda *_: SimpleNamespace(name="db1")
        )
        status = {"members": [{"name": "db1", "state": primary}]}
        monkeypatch.setattr("primacy.cli.commands.teardown.status_on", lambda *_: status)
        return steps, CliRunner().invoke(teardown, ["--partner", ".", *options], obj=a).exit_code == 0

    return run


@pytest.mark.parametrize(
    ("ours", "theirs", "expected"),
    [
        ("writer", "standby", ALL),
        ("standby", "writer", ["check", "detach in b", "delete"]),
        ("standby", "detached", ["delete"]),
        ("detached", "detached", ["back up and delete"]),
        ("", "detached", ["back up and delete"]),
        ("", "writer", ["check", "detach in b", "delete"]),
        ("writer", "writer", []),
        ("writer", "detached", []),
        ("standby", "standby", []),
        ("", "standby", []),
        ("detached", "writer", []),
        ("detached", "standby", []),
        ("writer", "", []),
        ("taking over", "writer", []),
    ],
)
def test_the_steps_follow_from_the_state_of_both(steps_of, ours, theirs, expected):
    assert steps_of(ours, theirs) == (expected, bool(expected))


@pytest.mark.parametrize("failing", ALL[:-1])
def test_nothing_follows_a_step_that_fails(steps_of, failing):
    assert steps_of("writer", "standby", failing) == (ALL[: ALL.index(failing) + 1], False)


def test_the_switchover_gets_the_consent_to_lose_slots(steps_of):
    steps, _ = steps_of("writer", "standby", options=("--confirm", "a", "--lose-logical-slots"))

    assert steps[1] == "PRIMACY_LOSE_LOGICAL_SLOTS=True switchover in a"


def test_nothing_happens_without_the_confirmation(steps_of):
    assert steps_of("writer", "standby", options=()) == ([], True)


@pytest.mark.parametrize(("theirs", "expected"), [("writer", ["check"]), ("detached", [])])
def test_the_cluster_stays_while_its_partner_does_not_serve(steps_of, theirs, expected):
    assert steps_of("standby", theirs, primary="not serving") == (expected, False)


@pytest.mark.parametrize(
    ("options", "variables"), [([], []), (["--confirm", "b"], [{"teardown_confirm": "b"}])]
)
def test_without_a_partner_the_playbook_gets_only_the_name_that_was_typed(monkeypatch, options, variables):
    played = []
    monkeypatch.setattr(
        "primacy.cli.commands.teardown.play", lambda *words, **_: played.append(json.loads(words[-1]))
    )

    result = CliRunner().invoke(teardown, options, obj=SimpleNamespace(name="a", inventory=["a"]))

    assert (result.exit_code, played) == (0, variables)


def test_a_repeat_after_the_nodes_are_gone_does_not_advise_building_them(monkeypatch):
    monkeypatch.setattr(inventory, "read", lambda _: inventory.parse({}))
    result = CliRunner().invoke(teardown, ["--partner", "."], obj=Cluster(["a"]))
    assert result.exit_code == 1
    assert "omit --partner" in result.output
