"""Remove everything that a lab's hosts left behind, even after its daemon was killed."""

from __future__ import annotations

import contextlib
import json
import shutil
import subprocess
from pathlib import Path

from ec2_lab.hosts import cgroups, disks, state
from ec2_lab.hosts.launcher import machine_name, remove_nspawn_folder
from ec2_lab.model import LabPaths


def sweep(paths: LabPaths) -> None:
    """Kill this lab's hosts and delete their disks and files. Idempotent; other labs are untouched."""
    hosts = [cgroups.HostCgroup(paths, instance_id) for instance_id in cgroups.instances(paths)]
    for host in hosts:
        # Shut the file systems down instead of thawing them: their data is about to be deleted.
        disks.cut_power(disks.mounted_disks(host.pids(), paths.disks))
        host.kill()
    for host in hosts:
        cgroups.wait_until_dead(host)
        host.remove()
        remove_nspawn_folder(machine_name(paths, host.path.name))
    for image in _images_on_loops(paths.disks):
        disks.detach_loop(image)
    shutil.rmtree(paths.disks, ignore_errors=True)
    shutil.rmtree(state.folder(paths), ignore_errors=True)
    directory = cgroups.lab_cgroup(paths)
    if directory.is_dir():
        directory.rmdir()
    with contextlib.suppress(OSError):  # the directory may hold other components' files
        paths.run.rmdir()


def _images_on_loops(below: Path) -> list[Path]:
    listing = subprocess.run(
        ["losetup", "--list", "--json", "--output", "BACK-FILE"], capture_output=True, text=True, check=True
    ).stdout
    devices = json.loads(listing)["loopdevices"] if listing.strip() else []
    files = (Path(device["back-file"]) for device in devices if device["back-file"])
    return [file for file in files if file.is_relative_to(below)]
