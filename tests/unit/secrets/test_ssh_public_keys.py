"""`primacy_ssh_public_keys`: what may be written, and what becomes of authorized_keys."""

from __future__ import annotations

from pathlib import Path

import pytest

from primacy_base.hosts import authorized_keys
from primacy_base.inventory import Refused, ssh_keys

KEY = f"ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI{'A' * 43}"
RESTRICTED = f'from="10.0.0.0/8",command="echo \\"a b\\"" {KEY} Zoë\'s $HOME'


@pytest.mark.parametrize(
    ("value", "lines"),
    [
        (None, []),
        (KEY, [KEY]),
        ([f" {KEY}\r\n", KEY], [KEY]),
        (f"# ann\n{KEY}\n\n{RESTRICTED}", [KEY, RESTRICTED]),
    ],
)
def test_keys_are_read_as_people_paste_them(value: object, lines: list[str]) -> None:
    assert ssh_keys.declared(value) == lines


@pytest.mark.parametrize(
    "value",
    [
        "~/.ssh/id.pub",
        KEY[:-4],
        KEY.replace("ed25519", "rsa"),
        f"ann: {KEY}",
        f"- {KEY}",
        {"ann": KEY},
        {"ann": f"{KEY} a"},
        "hidden PRIVATE KEY",
    ],
)
def test_anything_else_is_refused_and_a_private_key_is_not_shown(value: object) -> None:
    with pytest.raises(Refused) as refused:
        ssh_keys.declared([value])
    assert "hidden" not in str(refused.value)


def test_only_the_declared_lines_come_and_go(tmp_path: Path) -> None:
    file = tmp_path / "authorized_keys"
    others = b"# Andr\xe9\n" + KEY.encode()
    file.write_bytes(others)
    files = [str(file)]
    assert authorized_keys.update(files, [RESTRICTED], check_mode=True)
    assert file.read_bytes() == others

    authorized_keys.update(files, [RESTRICTED])
    assert authorized_keys.read(file)[2].startswith(RESTRICTED)
    assert authorized_keys.update(files, [RESTRICTED]) == []

    authorized_keys.update(files, [])
    assert file.read_bytes() == others + b"\n"
