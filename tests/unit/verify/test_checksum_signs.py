"""The monitor passes on each checksum failure once, and keeps it until its node is marked."""

from __future__ import annotations

from pathlib import Path

import pytest

from primacy.node.monitor.alerts.checksums import AGAIN_S, NAMED_S, NOTICED_FILE, ChecksumFailures
from primacy.node.verify import suspicion
from primacy_base.common.journal import Entry


def counted(watcher: ChecksumFailures, *, is_marked: bool = False, **failures: float) -> tuple[str, ...]:
    watcher.update(100, {"last_checksum_failures": failures}, {}, is_marked=is_marked)
    return watcher.suspicion.databases


def test_a_failure_outlasts_crashes_of_postgresql_and_of_the_monitor(tmp_path: Path) -> None:
    counted(ChecksumFailures(tmp_path), shop=5)

    assert counted(ChecksumFailures(tmp_path)) == ("shop",)


def test_after_a_mark_is_cleared_only_another_failure_counts(tmp_path: Path) -> None:
    counted(ChecksumFailures(tmp_path), shop=5)
    counted(ChecksumFailures(tmp_path), shop=6, is_marked=True)
    ChecksumFailures(tmp_path).update(100, None, None, is_marked=False)

    assert counted(ChecksumFailures(tmp_path), renamed=6) == ()
    assert counted(ChecksumFailures(tmp_path), renamed=7) == ("renamed",)


@pytest.mark.parametrize("file", [suspicion.PATH.name, NOTICED_FILE])
def test_a_file_that_cannot_be_written_loses_no_failure(tmp_path: Path, file: str) -> None:
    watcher = ChecksumFailures(tmp_path)
    (tmp_path / file).mkdir()
    with pytest.raises(IsADirectoryError):
        counted(watcher, shop=5)
    (tmp_path / file).rmdir()

    assert watcher.suspicion.databases == counted(ChecksumFailures(tmp_path), shop=5) == ("shop",)


@pytest.mark.parametrize(
    ("line", "pages"),
    [
        ("invalid page in block 3 of relation global/1262_vm; zeroing out page", [("global/1262_vm", 3)]),
        ('2 invalid pages among blocks 8..9 of relation "base/5/7"', [("base/5/7", 8), ("base/5/7", 9)]),
        ("invalid page in block 3 of relation base/5/t3_7", []),
        ("invalid page in block 3 of relation postgresql.auto.conf", []),
    ],
)
def test_only_pages_of_relation_files_are_taken_from_the_log(
    tmp_path: Path, line: str, pages: object
) -> None:
    watcher = ChecksumFailures(tmp_path)
    watcher.read_log(Entry(100, f"[7] XX001 ERROR:  {line}"))

    assert (counted(watcher), list(watcher.suspicion.pages)) == ((), pages)


def test_the_request_for_a_backups_pages_is_repeated_and_then_given_up(tmp_path: Path) -> None:
    watcher = ChecksumFailures(tmp_path)
    request = tmp_path / suspicion.PATH.name
    backups = {"damage": {"label": "F", "pages": [{"path": "base/5/7", "block": 3}]}}
    written = []
    for now in (0, 1, AGAIN_S, NAMED_S):
        watcher.update(now, None, backups, is_marked=False)
        written.append(request.exists())
        request.unlink(missing_ok=True)

    assert written == [True, False, True, False]
