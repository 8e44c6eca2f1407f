"""The node's program on a real ext4, against the lab's API and with the nodes' IAM policy."""

from __future__ import annotations

import os
import subprocess
import time
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import pytest

from ec2_lab.api import moto_volumes
from ec2_lab.hosts import disks
from ec2_lab.model import Volume
from primacy.node.monitor.alerts import storage as alerts
from primacy.node.storage.decision import GIB
from primacy.node.storage.main import run
from primacy.node.storage.settings import Settings, State
from primacy_base.common import records
from primacy_base.hosts import filesystem
from tests.support.capabilities import GROWS_MOUNTED
from tests.support.node_policy import statements
from tests.unit.ec2_lab.api_lab import Lab, fresh_lab
from tests.unit.ec2_lab.test_api_rights import Node
from tests.unit.ec2_lab.test_api_volume_changes import age, data_volume

pytestmark = pytest.mark.lab


@dataclass
class Primary:
    """A node with a mounted volume of 1 GiB."""

    lab: Lab
    settings: Settings
    ec2: Any

    @property
    def volume(self) -> str:
        return self.settings.volumes["db1"]

    def run(self) -> State:
        return run(self.settings, self.ec2, "db1")

    def fill_quickly(self) -> None:
        self.run()
        subprocess.run(["fallocate", "-l", "900M", f"{self.settings.mount}/filler"], check=True)

    def requests(self) -> list[object]:
        return [
            call["code"] for call in self.lab.api.region.history(1000) if call["action"] == "ModifyVolume"
        ]


@pytest.fixture
def primary(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Primary]:
    image, mount = tmp_path / "volume.img", tmp_path / "mount"

    def attach(_instance: str, volume: Volume) -> Path:
        disks.make_image(image, volume.size_gib)
        return disks.attach_loop(image)

    monkeypatch.setattr(moto_volumes, "MODIFYING_S", 0.2)
    with fresh_lab(tmp_path) as lab:
        node, volume = Node(lab), data_volume(lab, VolumeSize=1)["VolumeId"]
        node.may(*statements("blue", "leases", max_gib=100))
        tags = [{"Key": "primacy:cluster", "Value": "blue"}, {"Key": "primacy:volume", "Value": "data"}]
        lab.client("ec2").create_tags(Resources=[volume], Tags=tags)
        monkeypatch.setattr(lab.machines, "attach_volume", attach)
        device = str(attach("", Volume(volume, 1, "/dev/sdf")))
        files = {"state": str(tmp_path / "state"), "marker": str(tmp_path / "marker")}
        try:
            subprocess.run(["mkfs.ext4", "-q", device], check=True)
            subprocess.run(["mount", "--mkdir", device, mount], check=True)
            settings = Settings("db1", {"db1": volume}, device, str(mount), 100, "eu-central-1", **files)
            yield Primary(lab, settings, node.client("ec2"))
        finally:
            subprocess.run(["umount", "-q", mount], check=False)
            disks.detach_loop(image)


@pytest.mark.skipif(
    not GROWS_MOUNTED, reason="no CAP_SYS_RESOURCE: a mounted ext4 cannot grow on this machine"
)
def test_the_mounted_file_system_grows_in_the_same_run(primary: Primary) -> None:
    primary.fill_quickly()

    assert primary.run().problems == {}
    assert filesystem.filesystem_bytes(primary.settings.device) == 11 * GIB


@pytest.mark.skipif(GROWS_MOUNTED, reason="this machine's kernel does not refuse")
def test_a_file_system_that_cannot_grow_is_reported_grows_the_volume_once_and_grows_at_boot(
    primary: Primary,
) -> None:
    device, marker = primary.settings.device, Path(primary.settings.marker)
    primary.fill_quickly()

    states = [primary.run()]
    age(primary.lab, primary.volume, 3600)
    states.append(primary.run())

    assert [(state.size_gib, list(state.problems)) for state in states] == [(11, ["filesystem"])] * 2
    assert (primary.requests(), marker.exists()) == ([""], True)
    with pytest.raises(filesystem.CannotGrow, match="e2fsck"):
        filesystem.grow_at_boot(device, marker)
    subprocess.run(["umount", device], check=True)
    filesystem.grow_at_boot(device, marker)
    assert (filesystem.filesystem_bytes(device), marker.exists()) == (11 * GIB, False)


def test_a_run_that_dies_after_its_request_is_not_followed_by_another(
    primary: Primary, monkeypatch: pytest.MonkeyPatch
) -> None:
    def die(**_: object) -> None:
        raise SystemExit

    monkeypatch.setattr(moto_volumes, "MODIFYING_S", 3600)
    primary.fill_quickly()
    primary.ec2.meta.events.register("after-call.ec2.ModifyVolume", die)
    with pytest.raises(SystemExit):
        primary.run()

    assert (primary.run().size_gib, primary.requests()) == (11, [""])


def test_a_restore_without_an_agent_is_not_taken_for_growth(primary: Primary) -> None:
    primary.fill_quickly()

    run(primary.settings, primary.ec2, "")

    assert primary.requests() == []


def test_a_refusal_by_ebs_is_reported_until_a_retry_succeeds(primary: Primary) -> None:
    for throughput in range(126, 130):
        primary.lab.client("ec2").modify_volume(VolumeId=primary.volume, Throughput=throughput)
        age(primary.lab, primary.volume, 3600)
    primary.fill_quickly()

    assert "VolumeModificationRateExceeded" in primary.run().problems["ebs"]
    age(primary.lab, primary.volume, 86400)
    state = primary.run()
    assert (state.size_gib, "ebs" in state.problems) == (11, False)


@pytest.mark.parametrize("tag", ["primacy:cluster", "primacy:volume"])
def test_a_node_may_grow_only_the_data_volumes_of_its_cluster(primary: Primary, tag: str) -> None:
    primary.lab.client("ec2").create_tags(Resources=[primary.volume], Tags=[{"Key": tag, "Value": "other"}])
    primary.fill_quickly()

    state = primary.run()

    assert (state.size_gib, list(state.problems), primary.requests()) == (
        1,
        ["ebs"],
        ["UnauthorizedOperation"],
    )


def test_the_monitor_notices_a_timer_that_does_not_run(primary: Primary, tmp_path: Path) -> None:
    settings, state = tmp_path / "settings", Path(primary.settings.state)
    assert alerts.read(settings, state) == {}
    settings.touch()
    assert list(alerts.read(settings, state)["problems"]) == ["timer"]

    last = primary.run()
    assert alerts.read(settings, state) == {"size_gib": 1, "max_gib": 100, "problems": {}}
    records.save(state, replace(last, ran_at=time.monotonic() - alerts.TIMER_SILENT_S - 1))
    assert list(alerts.read(settings, state)["problems"]) == ["timer"]


@pytest.mark.parametrize("dies_at_mib", [1, 200, 3000])
def test_growth_at_boot_that_was_killed_is_completed_at_the_next_boot(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, dies_at_mib: int
) -> None:
    image, marker, content = tmp_path / "volume.img", tmp_path / "marker", os.urandom(8 << 20)
    (tmp_path / "files").mkdir()
    (tmp_path / "files/table").write_bytes(content)
    subprocess.run(["mkfs.ext4", "-q", "-d", tmp_path / "files", image, "1G"], check=True)
    disks.make_image(image, 11)
    marker.touch()
    # The kernel kills it at its first write beyond this offset.
    mortal = tmp_path / "resize2fs"
    mortal.write_text(f'#!/bin/sh\nexec prlimit --fsize={dies_at_mib << 20} --core=0 /sbin/resize2fs "$@"\n')
    mortal.chmod(0o700)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    with pytest.raises(filesystem.CannotGrow, match="with -25"):
        filesystem.grow_at_boot(str(image), marker)
    mortal.unlink()

    filesystem.grow_at_boot(str(image), marker)

    assert filesystem.filesystem_bytes(str(image)) == 11 * GIB
    subprocess.run(["e2fsck", "-f", "-n", image], check=True)
    assert subprocess.check_output(["debugfs", "-R", "cat /table", image]) == content
