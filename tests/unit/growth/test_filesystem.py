"""e2fsck may answer its own questions only after an interrupted resize2fs, and never on a mounted volume."""

from __future__ import annotations

import contextlib

import pytest

from primacy_base.hosts import filesystem

pytestmark = pytest.mark.guard


@pytest.fixture
def volume(tmp_path, monkeypatch):
    """Return a function that installs the programs. They record their arguments, and the marker's text."""
    device = tmp_path / "device"
    with device.open("wb") as file:
        file.truncate(filesystem.GIB)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    monkeypatch.chdir(tmp_path)

    def install(check_status=0):
        record = 'echo "${0##*/} $* [$(cat marker 2>/dev/null)]" >>calls'
        programs = {
            "e2fsck": f"{record}; exit {check_status}",
            "resize2fs": f"{record}; echo 262144 >blocks",
            "dumpe2fs": 'echo "Block count: $(cat blocks)"; echo "Block size: 4096"',
        }
        for name, text in programs.items():
            (tmp_path / name).write_text(f"#!/bin/sh\n{text}\n")
            (tmp_path / name).chmod(0o755)
        (tmp_path / "blocks").write_text("1")
        return tmp_path / "marker", tmp_path / "calls"

    return install


@pytest.mark.parametrize(
    ("marked", "check_status", "expected"),
    [
        ("", 0, ["e2fsck -f -p device []", "resize2fs device [resizing]"]),
        ("resizing", 1, ["e2fsck -f -y device [resizing]", "resize2fs device [resizing]"]),
        ("", 4, ["e2fsck -f -p device []"]),
    ],
)
def test_at_boot_only_a_checked_file_system_is_resized(volume, marked, check_status, expected):
    marker, calls = volume(check_status)
    marker.write_text(marked)

    with contextlib.suppress(filesystem.CannotGrow):
        filesystem.grow_at_boot("device", marker)

    assert calls.read_text().splitlines() == expected
    assert marker.exists() == (check_status == 4)


def test_a_mounted_file_system_is_resized_once_without_a_check_and_not_in_a_dry_run(volume):
    marker, calls = volume()

    assert filesystem.grow_to("device", 1, dry=True)["changed"]
    assert not calls.exists()

    assert [filesystem.grow("device", marker) for _ in range(2)] == [True, False]
    assert calls.read_text().splitlines() == ["resize2fs device []"]


def test_a_dry_run_finds_a_needless_request_to_grow_at_boot(volume, monkeypatch):
    marker, _ = volume()
    monkeypatch.setattr(filesystem, "MARKER", marker)
    filesystem.grow("device", marker)
    assert filesystem.grow_to("device", 1, dry=True) == {"changed": False}

    marker.touch()

    assert filesystem.grow_to("device", 1, dry=True) == {"changed": False, "is_due": True}
    assert marker.exists()
