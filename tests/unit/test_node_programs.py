"""`primacy-node` starts every program of a node, and prints one JSON object for those that answer."""

from __future__ import annotations

import importlib
import json
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace

import pytest

from failover_agent.adapters import node_program
from primacy.node import main as entry
from primacy.node.arguments import Parser
from primacy_base.common.errors import AgentError
from primacy_base.common.programs import Stall

SCRIPT = Path(sys.executable).with_name("primacy-node")
FIELDS = {"error", "message", "remedy", "object", "value", "expected"}
Start = Callable[..., tuple[object, str, str]]


@pytest.fixture
def start(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Start:
    """Run a function in the place of a program, and return the exit status and both outputs."""

    def run(name: str, program: Callable[[], object], *arguments: str) -> tuple[object, str, str]:
        monkeypatch.setitem(sys.modules, entry.PROGRAMS[name], SimpleNamespace(main=program))
        monkeypatch.setattr(sys, "argv", ["primacy-node", name, *arguments])
        try:
            entry.main()
        except SystemExit as ended:
            return ended.code, *capsys.readouterr()
        return 0, *capsys.readouterr()

    return run


def raising(error: BaseException) -> Callable[[], None]:
    def program() -> None:
        raise error

    return program


@pytest.mark.parametrize("name", entry.PROGRAMS)
def test_every_program_of_the_table_exists(name: str) -> None:
    assert callable(importlib.import_module(entry.PROGRAMS[name]).main)


def test_a_program_gets_its_arguments_and_its_result_is_the_answer(start: Start) -> None:
    status, out, _ = start("drill", lambda: {"arguments": sys.argv[1:]}, "check", "two words")

    assert (status, json.loads(out)) == (0, {"arguments": ["check", "two words"]})


def test_an_error_is_answered_with_its_fields_and_what_was_found(start: Start) -> None:
    error = AgentError.about("wal_level", value="replica", expected="logical", hint="Raise it.")
    error.answer = {"findings": ["one"]}

    status, out, _ = start("migrate", raising(error))

    assert (status, json.loads(out)) == (1, {"findings": ["one"], **error.fields()})


@pytest.mark.parametrize(
    ("program", "name", "status"),
    [
        (raising(KeyError("holder")), "UnexpectedError", 1),
        (raising(KeyboardInterrupt()), "Canceled", 130),
        (lambda: Parser().parse_args(["--unknown"]), "NotUnderstood", 1),
    ],
)
def test_every_other_failure_has_the_same_form(
    start: Start, program: Callable[[], object], name: str, status: int
) -> None:
    ended, out, _ = start("drill", program)

    assert (ended, json.loads(out)["error"], set(json.loads(out))) == (status, name, FIELDS)


def test_an_unexpected_error_leaves_its_traceback_on_standard_error(start: Start) -> None:
    assert "KeyError: 'holder'" in start("drill", raising(KeyError("holder")))[2]


def test_the_error_of_a_timer_is_text_for_the_journal(start: Start) -> None:
    error = AgentError("the volume is gone", hint="Attach it.")

    assert start("storage", raising(error)) == (1, "", f"{error}\n")


def test_the_script_answers_for_a_program_that_this_release_lacks() -> None:
    done = subprocess.run([SCRIPT, "teleport"], capture_output=True, check=False)

    assert (done.returncode, json.loads(done.stdout)["error"]) == (1, "NotUnderstood")


def test_the_entry_point_imports_no_program() -> None:
    code = "import sys, primacy.node.main; print(*sys.modules)"
    modules = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True).stdout

    ours = {name for name in modules.split() if name.startswith(("primacy.node.", "failover_agent"))}

    assert ours == {"primacy.node.main"}


@pytest.mark.parametrize("on_line", [None, print])
def test_the_agent_reads_the_message_of_its_helpers_error(on_line: Callable[[str], None] | None) -> None:
    with pytest.raises(node_program.NoResult, match=r"^primacy-node has no program 'teleport'"):
        node_program.ask("teleport", stall=Stall(60), on_line=on_line)
