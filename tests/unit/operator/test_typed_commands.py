"""A message names commands as its reader types them: failoverctl on a node, and verbs on the controller."""

from __future__ import annotations

import json
import re

import pytest
from click.testing import CliRunner
from tests.unit.test_hints import ROOT, complaint, named

from failover_agent import paths
from primacy.cli.commands.page.feed import _with_verbs
from primacy.cli.console import hints
from primacy.cli.main import main as primacy
from primacy.node.ctl.main import main as failoverctl
from primacy.node.ctl.topics import all_topics
from primacy.node.monitor.alerts.table import ALERTS
from primacy_base.common.typed_commands import NODE_VARIABLE, PROGRAM_VARIABLE, for_controller

GUIDES = [ROOT / "README.md", *ROOT.glob("docs/how-to/*.md"), *ROOT.glob("docs/getting-started/*.md")]


@pytest.mark.parametrize(
    ("message", "expected"),
    [
        ("See `failoverctl backup list`.", "See `primacy -i a backup list`."),
        ("`failoverctl restore --to-lsn 0/1`", "`primacy -i a restore --in-place --to-lsn 0/1`"),
        ("`failoverctl config --mode quorum`", "`primacy -i a config replication --mode quorum`"),
        ("`failoverctl explain disk-full`", "`primacy -i a explain disk-full`"),
        ("`failoverctl explain` on db2.", "`primacy -i a explain --node db2`."),
        ("Run `failoverctl doctor`.", "Run `primacy -i a doctor --node db3`."),
        ("`failoverctl status` on this node has", "`primacy -i a status --node db3` has"),
        ("`failoverctl doctor` on the source", "`primacy -i a doctor --node NODE` on the source"),
        ("`failoverctl unfence db1` on any node.", "`primacy -i a unfence db1`."),
        ("On db1, as root, type: failoverctl backup create", None),
        ("`failoverctl gate-table`", None),
    ],
)
def test_a_nodes_message_gets_the_verb_and_the_node_that_matters(message: str, expected: str | None) -> None:
    assert for_controller(message, "primacy -i a", "db3") == (expected or message)


def test_every_command_that_a_message_names_exists_on_the_controller() -> None:
    messages = {message for _, message in named(r"`failoverctl [a-z][^`]*`(?: on \w+ \w+)?")}
    typed = {for_controller(message).split("`")[1] for message in messages}

    assert len(typed) > 50
    assert [one for one in typed if complaint(one)] == []


def test_a_playbooks_message_gets_verbs_with_the_inventory() -> None:
    found = hints.addressed("see `failoverctl status`, or `failoverctl explain` on db2", ["shop"])

    assert found == "see `primacy -i shop status`, or `primacy -i shop explain --node db2`"


def test_the_page_shows_verbs() -> None:
    status = {"epoch": 1, "problems": [{"remedy": "Run `failoverctl doctor`."}]}

    assert _with_verbs(status, "db2") == {
        "epoch": 1,
        "problems": [{"remedy": "Run `primacy doctor --node db2`."}],
    }


def test_an_explanation_names_the_commands_of_its_reader(monkeypatch: pytest.MonkeyPatch) -> None:
    on_node = CliRunner().invoke(failoverctl, "explain NodeFenced").stdout
    on_controller = CliRunner().invoke(primacy, "explain NodeFenced").stdout
    monkeypatch.setenv(PROGRAM_VARIABLE, "primacy -i '[red]'")
    monkeypatch.setenv(NODE_VARIABLE, "db2")
    through_ssh = CliRunner().invoke(failoverctl, "explain NodeFenced").stdout

    assert "`failoverctl unfence NODE`" in on_node
    assert "`primacy unfence NODE`" in on_controller
    assert "`primacy -i '[red]' unfence NODE`" in through_ssh


def test_a_node_reports_a_wrong_argument_as_json_too() -> None:
    done = CliRunner().invoke(failoverctl, "failover --json")

    assert (done.exit_code, json.loads(done.stdout)["error"]) == (2, "BadArgument")


@pytest.mark.skipif(paths.CONFIG_FILE.parent.exists(), reason="this machine is a node")
@pytest.mark.parametrize("typed", ["top", "status", "backup list"])
def test_failoverctl_on_the_controller_names_the_verb(typed: str) -> None:
    done = CliRunner().invoke(failoverctl, typed)

    assert (done.exit_code, f"run `primacy {typed}`" in done.stderr) == (1, True)


def test_no_alert_sends_its_reader_to_another_interface() -> None:
    assert [
        one.name for one in ALERTS.values() if re.search("failoverctl|primacy ctl|ansible-", one.action)
    ] == []


def test_no_guide_has_a_task_that_needs_another_interface() -> None:
    other = (
        r"(?m)primacy (?:-i \S+ )?ctl |^ +ansible-playbook|[Rr]un `(?:ansible-playbook|failoverctl|\w+\.yml)"
    )

    assert [(guide.name, found) for guide in GUIDES for found in re.findall(other, guide.read_text())] == []


def test_explain_knows_every_argument_that_a_guide_or_a_message_names() -> None:
    passed = r"[ `(]-e ([a-z]+_\w+)="
    in_guides = {name for guide in GUIDES for name in re.findall(passed, guide.read_text())}
    mistakes = {"dry_run", "check_only", "restore_to_backup", "recovery_target_time"}

    unknown = (in_guides | {name for _, name in named(passed)}) - {topic.name for topic in all_topics()}

    assert unknown <= mistakes
