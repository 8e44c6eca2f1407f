"""The demo's progress output, and the removal of its lab."""

from __future__ import annotations

import errno
import signal
from dataclasses import dataclass, field
from io import StringIO
from pathlib import Path

import pytest
from click.testing import CliRunner
from rich.console import Console

from rehearsal.cli import main
from rehearsal.demos.demo import INTERRUPTED, beside, removing
from rehearsal.demos.progress import ProgressReport
from rehearsal.errors import BuildFailed
from rehearsal.lab import Lab

EXPECTED = {"machines": 60.0, "agent": 30.0, "removal": 15.0}


@dataclass(frozen=True, slots=True)
class LabInMemory(Lab):
    removals: list[str] = field(default_factory=list)

    def down(self) -> None:
        signal.raise_signal(signal.SIGINT)  # a second Ctrl-C
        self.removals.append(self.name)


class ClosedTerminal(StringIO):
    def write(self, _: str) -> int:
        raise OSError(errno.EIO, "the terminal is gone")


def story(heard: StringIO) -> ProgressReport:
    return ProgressReport(Console(file=heard), EXPECTED)


def test_a_log_gets_one_line_per_stage_even_where_colour_is_forced() -> None:
    heard = StringIO()
    with ProgressReport(Console(file=heard, force_terminal=True, no_color=True, width=80), EXPECTED) as told:
        told.begin("machines", "building 3 hosts")
        told.begin("agent", "installing the agents")

    assert heard.getvalue().splitlines() == [
        "  0:00  building 3 hosts (about 1 min 40 s left)",
        "  0:00  installing the agents (about 15 s left)",
    ]


@pytest.fixture
def how(request: pytest.FixtureRequest) -> signal.Signals:
    """Return a signal with its default handler. Tests started in the background inherit it as ignored."""
    number = signal.Signals(request.param)
    heeded = signal.default_int_handler if number == signal.SIGINT else signal.SIG_DFL
    signal.signal(number, heeded)
    return number


@pytest.mark.parametrize("how", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP], indirect=True)
def test_an_interruption_removes_the_lab_and_says_so(how: signal.Signals) -> None:
    lab, heard = LabInMemory("demo"), StringIO()

    with pytest.raises(SystemExit) as ended, removing(lab, story(heard), only_if_interrupted=True):
        signal.raise_signal(how)

    assert ended.value.code == INTERRUPTED
    assert lab.removals == ["demo"]
    interrupted, removed = heard.getvalue().splitlines()
    assert "interrupted: removing the lab" in interrupted
    assert "the lab is removed" in removed


@pytest.mark.parametrize(("only_if_interrupted", "removals"), [(False, ["demo"]), (True, [])])
def test_a_failed_build_is_removed_after_a_demonstration_and_kept_for_a_cluster(
    only_if_interrupted: bool, removals: list[str]
) -> None:
    lab = LabInMemory("demo")

    with pytest.raises(BuildFailed), removing(lab, story(StringIO()), only_if_interrupted):
        raise BuildFailed("no", hint="-")

    assert lab.removals == removals


def test_the_lab_is_removed_although_the_output_has_no_reader() -> None:
    lab = LabInMemory("demo")

    with pytest.raises(OSError, match="gone"), removing(lab, story(ClosedTerminal())):
        raise KeyboardInterrupt

    assert lab.removals == ["demo"]


def test_the_picture_lies_beside_the_figures_where_these_go_to_a_file(tmp_path: Path) -> None:
    assert beside(tmp_path / "figures.json") == tmp_path / "figures.svg"
    assert beside(Path("/dev/stdout")) is None
    assert beside(None) is None


@pytest.mark.parametrize("option", ["--json", "--svg"])
def test_a_file_that_could_not_be_written_is_refused_before_anything_begins(
    option: str, tmp_path: Path
) -> None:
    refused = CliRunner().invoke(main, ["demo", option, str(tmp_path / "missing" / "file")])

    assert refused.exit_code == 2
    assert "does not exist" in refused.output
