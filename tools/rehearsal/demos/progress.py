"""Report progress and the remaining time on standard error."""

from __future__ import annotations

import time
from collections.abc import Mapping
from types import TracebackType

from rich.console import Console, RenderableType
from rich.live import Live
from rich.progress_bar import ProgressBar
from rich.spinner import Spinner
from rich.table import Table

from rehearsal.demos.estimate import in_words, left_s


class ProgressReport:
    """A progress report with one line per stage, stamped with the elapsed time.

    As a context manager it adds a progress bar on a terminal. In a pipe, each line shows the remaining time.
    """

    def __init__(
        self, console: Console, expected: Mapping[str, float] | None = None, verbose: bool = False
    ) -> None:
        """Start the report. Without `expected` (seconds by stage), no remaining time is shown."""
        self.console, self.verbose = console, verbose
        self._expected = expected or {}
        self._began = time.monotonic()
        self._stages: dict[str, float] = {}  # when each began, in their order
        # With FORCE_COLOR, which some CI systems set, rich mistakes a log for a terminal.
        self._moves = bool(self._expected) and console.is_interactive and console.file.isatty()
        self._spinner = Spinner("dots")
        self._live = Live(
            get_renderable=self._moving_line,
            console=console,
            refresh_per_second=5,
            transient=True,
            redirect_stdout=False,
        )

    def __enter__(self) -> ProgressReport:
        if self._moves:
            self._live.start()
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._live.stop()

    @property
    def begun(self) -> tuple[str, ...]:
        """The stages that have started."""
        return tuple(self._stages)

    def begin(self, stage: str, words: str) -> None:
        """Start this stage, and end the previous one."""
        self._stages[stage] = time.monotonic()
        left = "" if self._moves or not self._expected else f" ({self._left()})"
        self.say(f"{words}{left}")

    def say(self, words: str) -> None:
        """Print a line with the elapsed time."""
        minutes, seconds = divmod(int(time.monotonic() - self._began), 60)
        self.console.print(
            f"{minutes:3}:{seconds:02}  {words}", highlight=False, markup=False, soft_wrap=True
        )

    def taken(self) -> dict[str, float]:
        """Return the seconds spent in each stage, including the current one."""
        ends = [*self._stages.values(), time.monotonic()][1:]
        return {stage: end - began for (stage, began), end in zip(self._stages.items(), ends, strict=True)}

    def _left(self) -> str:
        return f"about {in_words(left_s(self._expected, self.taken()))} left"

    def _moving_line(self) -> RenderableType:
        line = Table.grid(padding=(0, 1))
        if taken := self.taken():
            done_s = sum(taken.values())
            bar = ProgressBar(total=done_s + left_s(self._expected, taken), completed=done_s, width=40)
            line.add_row(self._spinner, bar, self._left())
        return line
