"""Building the hosts' image deletes nothing but its own files."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from ec2_lab.image import builder

pytestmark = pytest.mark.lab


def test_the_content_of_a_killed_builds_mounts_survives_the_removal_of_its_directory(tmp_path: Path) -> None:
    of_others, left = tmp_path / "of-others", tmp_path / "images/.building-x"
    (of_others / "deep").mkdir(parents=True)
    (of_others / "deep/file").write_text("kept")
    place = left / "rootfs/mnt"
    place.mkdir(parents=True)
    subprocess.run(("mount", "--bind", str(of_others), str(place)), check=True)

    builder._remove_unfinished(left.parent)

    assert not left.exists()
    assert (of_others / "deep/file").read_text() == "kept"
