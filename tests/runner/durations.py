"""Measured durations: those of this machine's runs, and those that durations.json gives to other machines.

A name is that of a test file or a linter, `molecule` for all scenarios together, or `clusters/KIND/FUNCTION`
for a build. As a pytest plugin, this module keeps the durations of a run that has no runner around it.
"""

from __future__ import annotations

import json
import os
from pathlib import Path

from tests.lab.clusters import KINDS

from . import progress, times
from .features import ROOT
from .results import PASSED, WHOLE, Results
from .times import BUILDS, Duration, Record

COMMITTED = Path(__file__).with_suffix(".json")
COMMITTED_PARTS = (WHOLE, "ci")
SELECTS_LIKE = {"quick": "ci", "lab": WHOLE}


def committed(part: str = WHOLE, file: Path = COMMITTED) -> dict[str, Duration]:
    return {name: Duration(*pair) for name, pair in json.loads(file.read_text()).get(part, {}).items()}


def known(results: Results, part: str = WHOLE, file: Path = COMMITTED) -> dict[str, Duration]:
    """Return the durations of what `part` selects. This machine's own come before the committed ones."""

    def of(one: str) -> dict[str, Duration]:
        return committed(one, file) | results.durations(one)

    same_in_every_part = {name: one for name, one in of(WHOLE).items() if not name.startswith("tests/")}
    return of(SELECTS_LIKE.get(part, part)) | of(part) | same_in_every_part


def of_files(records: list[Record]) -> dict[str, Duration]:
    """Return the durations of the files that have passed, unless the machine could not run some tests."""
    unmet = {record.file for record in records if record.unmet}
    states = progress.by_file(records).items()
    return {file: state.took for file, state in states if state.outcome in PASSED and file not in unmet}


def of_whole_files_and_builds(records: list[Record]) -> dict[str, Duration]:
    """Return the durations that hold whatever the run had selected."""
    whole = {record.file for record in records if record.is_of_whole_file}
    builds = {name: Duration(*pair) for record in records for name, pair in record.apart.items() if name}
    return {file: took for file, took in of_files(records).items() if file in whole} | builds


def update(results: Results, file: Path = COMMITTED) -> dict[str, Duration]:
    """Write this machine's durations over the committed ones, and return those of whole files and builds."""
    parts = []
    for part in COMMITTED_PARTS:
        merged = committed(part, file) | results.durations(part)
        lines = (
            f"\n  {json.dumps(name)}: {json.dumps([round(seconds, 1) for seconds in took])}"
            for name, took in sorted(merged.items())
            if _exists(name)
        )
        parts.append(f' "{part}": {{{",".join(lines)}\n }}')
    file.write_text("{\n" + ",\n".join(parts) + "\n}\n")
    return committed(WHOLE, file)


def _exists(name: str) -> bool:
    if name.startswith(f"{BUILDS}/"):
        return name.split("/")[1] in KINDS
    return name.startswith("lint/") or (ROOT / name).exists()


def pytest_sessionfinish() -> None:
    if file := os.environ.get(times.FILE):
        Results().record_durations(WHOLE, of_whole_files_and_builds(times.read(Path(file))))
