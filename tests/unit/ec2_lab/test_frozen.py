"""A frozen region is complete or absent, and starts only with the image and the code that saved it."""

import os
import signal
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

import pytest
from click.testing import CliRunner

from ec2_lab import frozen
from ec2_lab.cli import main
from ec2_lab.errors import FrozenRegionExists, FrozenRegionOutdated, NoSuchFrozenRegion
from ec2_lab.frozen import FrozenRegions
from ec2_lab.model import LabPaths

SAVE = """
import sys, types
from pathlib import Path
from ec2_lab.frozen import FrozenRegions
place = Path(sys.argv[1])
lab = types.SimpleNamespace(disks=place / "lab")
FrozenRegions(place / "frozen").save("killed", lab, place / "image", 13)
"""


@dataclass(frozen=True)
class Paths(LabPaths):
    @property
    def disks(self):
        return Path(self.name)


@pytest.fixture
def regions(tmp_path):
    """With `saved`, whose one disk has 1 GiB and holds four bytes."""
    for folder in ("image/etc", "lab"):
        (tmp_path / folder).mkdir(parents=True)
    (tmp_path / "image/etc/.updated").touch()
    with (tmp_path / "lab/root.img").open("wb") as disk:
        disk.write(b"data")
        disk.truncate(1 << 30)
    made = FrozenRegions(tmp_path / "frozen")
    made.save("saved", Paths(str(tmp_path / "lab")), tmp_path / "image", 13)
    return made


def test_disks_stay_sparse_and_only_root_can_read_them(regions, tmp_path):
    regions.copy_to("saved", Paths(str(tmp_path / "copy")))

    assert [file.name for file in (tmp_path / "copy").iterdir()] == ["root.img"]
    assert (tmp_path / "copy/root.img").stat().st_size == 1 << 30
    assert regions.size_bytes("saved") < 1 << 20
    assert regions.directory.stat().st_mode & 0o077 == 0


@pytest.mark.parametrize("changed", ["image built again", "image removed", "lab"])
def test_a_region_does_not_start_on_what_did_not_save_it(regions, tmp_path, monkeypatch, changed):
    stamp = tmp_path / "image/etc/.updated"
    if changed == "lab":
        monkeypatch.setattr(frozen, "PACKAGE", tmp_path)
    elif changed == "image removed":
        stamp.unlink()
    else:
        os.utime(stamp, (1, 1))

    with pytest.raises(FrozenRegionOutdated):
        regions.copy_to("saved", Paths(str(tmp_path / "copy")))
    assert not (tmp_path / "copy").exists()


def test_a_name_is_free_only_after_its_region_was_deleted(regions, tmp_path):
    again = ("saved", Paths(str(tmp_path / "lab")), tmp_path / "image", 13)
    with pytest.raises(FrozenRegionExists):
        regions.save(*again)

    regions.delete("saved")

    with pytest.raises(NoSuchFrozenRegion):
        regions.manifest("saved")
    regions.save(*again)
    assert regions.names() == ["saved"]


def test_a_process_killed_before_its_copy_is_on_disk_leaves_no_region_and_the_next_cleans_up(
    regions, tmp_path
):
    (tmp_path / "sync").write_text("#!/bin/sh\nkill -KILL $PPID\n")
    (tmp_path / "sync").chmod(0o755)
    path = {"PATH": f"{tmp_path}:{os.environ['PATH']}"}

    done = subprocess.run((sys.executable, "-c", SAVE, tmp_path), env=os.environ | path)

    assert (done.returncode, regions.names()) == (-signal.SIGKILL, ["saved"])
    regions.save("next", Paths(str(tmp_path / "lab")), tmp_path / "image", 13)
    assert sorted(path.name for path in regions.directory.iterdir()) == [".lock", "next", "saved"]


@pytest.mark.parametrize("name", ["../labs", "a/b", ".lock", "", "two words"])
@pytest.mark.parametrize("verb", [("freeze",), ("frozen", "delete"), ("up", "--from")])
def test_a_name_that_is_no_plain_file_name_is_refused(verb, name):
    assert CliRunner().invoke(main, ["--lab", "never-up", *verb, name]).exit_code == 2
