"""Damaged state files and the token's format. tests/contract/failover/test_state_files.py has the rest."""

from __future__ import annotations

from pathlib import Path

import pytest

from failover_agent.adapters.linux.state_files import JsonStateFiles, TokenFile


def test_a_truncated_state_file_loads_as_none(tmp_path: Path) -> None:
    (tmp_path / "lease.json").write_text('{"epoch": 7, "tok')

    assert JsonStateFiles(tmp_path).load("lease") is None


@pytest.mark.parametrize("name", ["", "../lease", "a/b", ".hidden"])
def test_a_state_file_name_cannot_leave_its_directory(tmp_path: Path, name: str) -> None:
    with pytest.raises(ValueError, match="not a valid name"):
        JsonStateFiles(tmp_path).save(name, {})


def test_an_adoption_token_permits_adopting_its_data_and_never_initdb(tmp_path: Path) -> None:
    token = TokenFile(tmp_path / "token")
    assert token.adopts() == ""

    for text, initdb, adopts in (
        ("once", True, ""),
        ("adopt 7431 once", False, "7431"),
        ("adopt 7431", False, ""),  # too few words: permits nothing
    ):
        (tmp_path / "token").write_text(text + "\n")
        assert (token.present(), token.adopts()) == (initdb, adopts), text

    token.spend()
    assert (token.present(), token.adopts()) == (False, "")


def test_a_missing_or_empty_token_is_not_present(tmp_path: Path) -> None:
    token = TokenFile(tmp_path / "token")
    assert not token.present()

    (tmp_path / "token").write_text("\n")
    assert not token.present()
