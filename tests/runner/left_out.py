"""The tests that a run leaves out because this machine cannot run them, and the report that names them."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator

from . import machine
from .jobs import Job
from .times import Record

ON_HOSTS = ("tests/lab/", "tests/long/", "molecule/")
SHOWN_NAMES = 3


class LeftOut:
    """Withholds what needs hosts where the lab cannot run, and collects the tests that pytest skipped."""

    def __init__(self) -> None:
        self._files: dict[str, set[str]] = defaultdict(set)  # by reason
        self._skipped_tests = Counter[str]()  # by file; a file that was not started has no entry

    def __bool__(self) -> bool:
        return bool(self._files)

    def runnable_files(self, files: Iterable[str]) -> list[str]:
        """Return those of `files` that can be started here, and record the others."""
        runnable = []
        for file in files:
            if file.startswith(ON_HOSTS) and (reason := machine.lacks(machine.LAB)):
                self._files[reason].add(file)
            else:
                runnable.append(file)
        return runnable

    def runnable_jobs(self, jobs: Iterable[Job]) -> list[Job]:
        """The same for jobs. In a job, either all files need hosts or none."""
        return [job for job in jobs if self.runnable_files(f for step in job.steps for f in step.files)]

    def add_skipped(self, records: Iterable[Record]) -> None:
        for record in records:
            if record.unmet:
                self._files[record.unmet].add(record.file)
                self._skipped_tests[record.file] += 1

    def report(self) -> Iterator[str]:
        """Yield what was left out, by reason and directory."""
        for reason, files in self._files.items():
            yield f"\nLeft out, because it {reason}:"
            names: dict[str, list[str]] = defaultdict(list)
            for file in sorted(files):
                directory, _, name = file.rpartition("/")
                count = self._skipped_tests[file]
                names[directory].append(f"{name} ({count} skipped)" if count else name)
            for directory, listed in names.items():
                more = f" and {len(listed) - SHOWN_NAMES} more" if len(listed) > SHOWN_NAMES else ""
                yield f"  {directory}: {', '.join(listed[:SHOWN_NAMES])}{more}"
        if self and machine.is_ci():
            yield "run: failed, because with CI=true no test may be left out"
        if self:
            yield "HINT: all tests run as root on Debian 12 or 13, in a virtual machine or on hardware"
