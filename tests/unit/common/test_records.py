"""Stored JSON opens whatever a later release has added to it."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

import pytest

from primacy_base.common import records


@dataclass(frozen=True)
class Inner:
    size: int


@dataclass(frozen=True)
class Outer:
    one: Inner | None = None
    many: Sequence[Inner] = ()
    pairs: tuple[tuple[str, Inner], ...] = ()
    named: Mapping[str, Inner] = field(default_factory=dict)


def test_unknown_fields_are_ignored_at_every_depth():
    inner = {"size": 1, "later": 2}
    plain = {"one": inner, "many": [inner], "pairs": [["a", inner]], "named": {"b": inner}, "later": 3}

    assert records.from_json(Outer, plain) == Outer(Inner(1), [Inner(1)], (("a", Inner(1)),), {"b": Inner(1)})


def test_a_saved_record_is_loaded_unchanged(tmp_path):
    record = Outer(None, [Inner(2)], (("a", Inner(3)),))
    records.save(tmp_path / "state.json", record)

    assert records.load(Outer, tmp_path / "state.json") == record


@pytest.mark.parametrize("text", ["", "[]", "null", json.dumps({"one": {}}), json.dumps({"many": 1})])
def test_a_damaged_file_raises_or_gives_the_defaults(tmp_path, text):
    path = tmp_path / "state.json"
    path.write_text(text)

    with pytest.raises(ValueError, match=r"\w"):
        records.load(Outer, path)
    assert records.load_or_default(Outer, path) == Outer()
