"""A durable write leaves the old file or the new one, never a partial one."""

from __future__ import annotations

import os
import threading
from pathlib import Path

import pytest

from primacy_base.common.files import write_durably, write_if_other


def test_a_replaced_file_has_the_given_mode_and_leaves_no_temporary_file(tmp_path: Path) -> None:
    path = tmp_path / "secret"
    path.write_text("old")
    path.chmod(0o644)

    write_durably(path, "new", mode=0o600)

    assert path.read_text() == "new"
    assert path.stat().st_mode & 0o777 == 0o600
    assert os.listdir(tmp_path) == ["secret"]  # noqa: PTH208  # nothing temporary is left


def test_an_unchanged_file_is_not_rewritten(tmp_path: Path) -> None:
    path = tmp_path / "file"

    assert write_if_other(path, "text")
    before = path.stat().st_ino
    assert not write_if_other(path, "text")
    assert path.stat().st_ino == before


def test_a_failed_write_leaves_the_old_file_and_nothing_else(tmp_path: Path) -> None:
    path = tmp_path / "file"
    path.write_text("old")

    with pytest.raises(UnicodeEncodeError):
        write_durably(path, "half \ud800")

    assert path.read_text() == "old"
    assert [p.name for p in tmp_path.iterdir()] == ["file"]


def test_a_temporary_file_left_by_a_crashed_writer_does_not_block_the_next_write(tmp_path: Path) -> None:
    note = tmp_path / "note"
    (tmp_path / f".note.{threading.get_native_id()}.half").write_text("half")

    write_durably(note, "whole")

    assert [path.name for path in tmp_path.iterdir()] == ["note"]
    assert note.read_text() == "whole"
