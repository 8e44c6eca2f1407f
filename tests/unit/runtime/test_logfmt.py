"""What the journal's lines look like: people and programs read them by key."""

from __future__ import annotations

import pytest

from primacy_base.common.logfmt import line


@pytest.mark.parametrize(
    ("value", "said"),
    [
        ("db1", "db1"),
        (7, "7"),
        (0.25, "0.25"),
        (True, "true"),
        (None, ""),
        ("", ""),
        ("no answer", '"no answer"'),
        ('say "no"', '"say \\"no\\""'),
        ("a=b", '"a=b"'),
        ("one\ntwo", "one\\ntwo"),
        ("C:\\dir", "C:\\dir"),
        ("C:\\my dir", '"C:\\\\my dir"'),
    ],
)
def test_a_value_is_quoted_where_it_would_end_too_early(value: object, said: str) -> None:
    assert line("trouble", {"where": value, "epoch": 3}) == f"event=trouble where={said} epoch=3"
