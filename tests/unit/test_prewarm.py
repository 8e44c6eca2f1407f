"""Prewarming reads the blocks that pg_prewarm lists, wherever their files are."""

from __future__ import annotations

import os

import pytest

from primacy.node.prewarm import blocks
from primacy.node.prewarm.blocks import BLOCK_BYTES, Segment

LIST = b"<<4>>\n5,1663,100,0,2\n5,1663,100,0,0\n5,1663,100,0,131073\n0,1664,1262,2,0\n../x,1,1,0,0\n5,1663,10"


@pytest.mark.parametrize("chunk_bytes", [1, 7, 1000])
def test_blocks_are_grouped_by_file_and_other_lines_are_skipped(chunk_bytes) -> None:
    chunks = (LIST[at : at + chunk_bytes] for at in range(0, len(LIST), chunk_bytes))

    assert blocks.parse(chunks) == {
        Segment(5, 1663, 100, 0, 0): b"\1\0\1",
        Segment(5, 1663, 100, 0, 1): b"\0\1",
        Segment(0, 1664, 1262, 2, 0): b"\1",
    }


@pytest.mark.parametrize(
    ("segment", "path"),
    [
        (Segment(5, 1663, 100, 0, 0), "base/5/100"),
        (Segment(5, 1663, 100, 1, 2), "base/5/100_fsm.2"),
        (Segment(0, 1664, 1262, 2, 0), "global/1262_vm"),
        (Segment(5, 16400, 100, 0, 0), "pg_tblspc/16400/PG_17_202406281/5/100"),
    ],
)
def test_a_segment_is_found_in_its_tablespace(tmp_path, segment, path) -> None:
    for version in ("PG_16_202307071", "PG_17_202406281"):
        (tmp_path / "pg_tblspc/16400" / version / "5").mkdir(parents=True)
        (tmp_path / "pg_tblspc/16400" / version / "5/100").touch()

    assert list(segment.paths(tmp_path, 17)) == [tmp_path / path]


def test_a_dropped_or_truncated_relation_is_no_error(tmp_path) -> None:
    file = tmp_path / "100"
    assert blocks.read(file, bytearray(b"\1"), 0) == 0

    file.write_bytes(os.urandom(2 * BLOCK_BYTES))
    assert blocks.read(file, bytearray(b"\0\0\1\1"), 0) == 0
