"""A message names the commands of `primacy`, and gets the inventory and the node wherever it is shown."""

from __future__ import annotations

import json
import re
import sys
from pathlib import Path

import pytest
from click.testing import CliRunner
from tests.unit.test_hints import ROOT, named

from failover_agent import paths
from primacy.cli.cluster.inventory import host_of
from primacy.cli.console import hints
from primacy.cli.main import main as primacy
from primacy.cli.shared.failoverctl import environment
from primacy.node.ctl.main import main as failoverctl
from primacy.node.ctl.output import ON_A_NODE
from primacy.node.ctl.topics import all_topics
from primacy.node.monitor.alerts.table import ALERTS

GUIDES = [ROOT / "README.md", *ROOT.glob("docs/how-to/*.md"), *ROOT.glob("docs/getting-started/*.md")]


def as_started_by(monkeypatch: pytest.MonkeyPatch, sources: list[str], *, is_verb: bool = True) -> None:
    """Give this process the environment that `primacy` gives failoverctl on db2."""
    with hints.given(sources):
        for assignment in environment(host_of("db2", {}), is_verb=is_verb)[2:]:
            monkeypatch.setenv(*assignment.split("=", 1))


def test_a_document_has_its_messages_completed_and_its_users_text_left() -> None:
    doctor, statement = "`primacy doctor --node THIS_NODE`", "SELECT '`primacy status`'"
    status = {"epoch": 1, "problems": [{"remedy": doctor}], "warnings": [doctor], "statement": statement}

    with hints.given(["shop"]):
        found = hints.in_document(status, "db2")

    completed = "`primacy -i shop doctor --node db2`"
    assert found == status | {"problems": [{"remedy": completed}], "warnings": [completed]}


@pytest.mark.parametrize("is_verb", [True, False], ids=["verb", "ctl"])
@pytest.mark.parametrize("options", ["", "--json"])
def test_a_node_completes_its_hints_for_the_controller(
    options: str, is_verb: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    as_started_by(monkeypatch, ["[red]"], is_verb=is_verb)

    explained = CliRunner().invoke(failoverctl, f"explain NameNotKnown {options}").stdout
    refused = CliRunner().invoke(failoverctl, f"explain zzzzzz {options}").output

    assert "`primacy -i '[red]' explain --node db2`" in explained
    assert "`primacy -i '[red]' explain --node db2`" in refused
    assert "`primacy explain" not in explained + refused


@pytest.mark.parametrize("typed", ["NodeFenced", "NodeFenced --json"])
def test_an_explanation_on_the_controller_has_the_inventory(typed: str, tmp_path: Path) -> None:
    shown = CliRunner().invoke(primacy, f"-i {tmp_path} explain {typed}").stdout

    assert f"`primacy -i {tmp_path} unfence NODE`" in shown


@pytest.mark.parametrize(
    ("typed", "sources", "is_terminal", "is_told"),
    [
        ("explain NodeFenced", [], True, True),
        ("explain zzzzzz", [], True, True),
        ("explain NodeFenced", [], False, False),
        ("explain NodeFenced", ["shop"], True, False),
        ("explain NodeFenced --json", [], True, False),
        ("explain primacy_node_count --help", [], True, False),
    ],
)
def test_someone_on_a_node_is_told_where_to_type_a_hint(
    typed: str,
    sources: list[str],
    is_terminal: bool,
    is_told: bool,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    monkeypatch.setattr(paths, "CONFIG_FILE", tmp_path / "agent.yml")
    monkeypatch.setattr(sys.stderr, "isatty", lambda: is_terminal)
    if sources:
        as_started_by(monkeypatch, sources)

    with pytest.raises(SystemExit):
        failoverctl.main(typed.split())

    assert capsys.readouterr().err.count(ON_A_NODE) == is_told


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
