"""A file of variables that Ansible cannot read is named, with its line; Ansible does not say which it is."""

from __future__ import annotations

import importlib.util
from pathlib import Path
from typing import Any

import pytest

PLUGIN = Path(__file__).parents[3] / "plugins/inventory/controller_packages.py"


@pytest.fixture(scope="module")
def plugin() -> Any:
    spec = importlib.util.spec_from_file_location("controller_packages", PLUGIN)
    assert spec is not None
    assert spec.loader is not None
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


@pytest.mark.parametrize(
    ("content", "told", "remedy"),
    [
        (b"postgresql_settings:\n\twork_mem: 8MB\n", "line 2, has a tab", "spaces"),
        ("a: 1\n".encode("utf-16"), "not UTF-8", "UTF-8"),
        ("a: Grüße\n".encode("latin-1"), "not UTF-8", "UTF-8"),
        (b"a: [1, 2\nb: 3\n", "line 2", "this line"),
    ],
)
def test_the_file_and_the_line_are_named(
    plugin: Any, tmp_path: Path, content: bytes, told: str, remedy: str
) -> None:
    file = tmp_path / "group_vars/all/cluster.yml"
    file.parent.mkdir(parents=True)
    file.write_bytes(content)

    (sentence,) = plugin.unreadable(tmp_path)

    what, hint = sentence.split("HINT: ")
    assert str(file) in what
    assert told in what
    assert remedy in hint


def test_files_that_ansible_can_read_are_not_reported(plugin: Any, tmp_path: Path) -> None:
    (tmp_path / "host_vars").mkdir()
    (tmp_path / "host_vars/db1.yml").write_bytes(
        b"\xef\xbb\xbfa: !vault |\r\n  $ANSIBLE_VAULT;1.1;AES256\r\n"
    )
    (tmp_path / "host_vars/db2").write_text("$ANSIBLE_VAULT;1.1;AES256\n6162\n")

    assert list(plugin.unreadable(tmp_path)) == []
