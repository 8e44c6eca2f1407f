"""Check the system requirements before a lab starts."""

from __future__ import annotations

import os
import shlex
import shutil
import subprocess
import sys
from importlib.metadata import requires
from importlib.util import find_spec
from pathlib import Path

from ec2_lab.errors import MachineMissing

# Program → the Debian package that provides it.
PROGRAMS = {
    "systemd-nspawn": "systemd-container",
    "mmdebstrap": "mmdebstrap",
    "nft": "nftables",
    "ip": "iproute2",
    "nsenter": "util-linux",
    "losetup": "mount",
    "mkfs.ext4": "e2fsprogs",
}
# Module → the start of its requirement in the `lab` extra of pyproject.toml.
MODULES = {"moto": "moto[server]", "flask_cors": "moto[server]", "waitress": "waitress"}
DISK_NEEDED_MIB = 4096
STATE = Path("/var/lib")

# Each command tests one kernel feature in a temporary namespace.
KERNEL_CHECKS = (
    ("network namespaces", ["true"]),
    ("veth links", ["ip", "link", "add", "one", "type", "veth", "peer", "name", "other"]),
    ("policy routing", ["ip", "rule", "add", "iif", "one", "lookup", "1000"]),
    (
        "nftables with NAT",
        ["nft", "add table ip t; add chain ip t c { type nat hook prerouting priority 0; }"],
    ),
    ("connection tracking", ["nft", "add table ip t; add chain ip t c; add rule ip t c ct state new accept"]),
)


def check() -> None:
    """Raise MachineMissing for the first requirement that is not met."""
    check_modules()
    if os.geteuid() != 0:
        raise MachineMissing(f"the lab needs root, but runs as uid {os.geteuid()}", hint="use sudo")
    absent = [name for name in PROGRAMS if shutil.which(name) is None]
    if absent:
        packages = " ".join(sorted({PROGRAMS[name] for name in absent}))
        raise MachineMissing(f"the lab needs {', '.join(absent)}", hint=f"apt-get install {packages}")
    if " cgroup2 " not in Path("/proc/mounts").read_text():
        raise MachineMissing("the lab needs cgroup v2, which is not mounted", hint="boot with systemd")
    if not Path("/dev/loop-control").exists():
        raise MachineMissing("the lab needs /dev/loop-control for its disks", hint="modprobe loop")
    _check_disk()
    _check_kernel()


def check_modules() -> None:
    """Check the Python dependencies: `ec2-lab` is installed even without the `lab` extra."""
    absent = {requirement for module, requirement in MODULES.items() if find_spec(module) is None}
    if absent:
        named = [line.partition(";")[0].strip() for line in requires("primacy") or ()]
        wanted = [line for line in named if line.startswith(tuple(absent))]
        raise MachineMissing(
            f"the lab needs the Python package {' and '.join(sorted(absent))}",
            hint=shlex.join([sys.executable, "-m", "pip", "install", *wanted]),
        )


def _check_disk() -> None:
    free = shutil.disk_usage(STATE).free >> 20
    if free < DISK_NEEDED_MIB:
        raise MachineMissing(f"{STATE} has {free} MiB free, a lab needs {DISK_NEEDED_MIB}", hint="free space")


def _check_kernel() -> None:
    for what, argv in KERNEL_CHECKS:
        done = subprocess.run(["unshare", "--net", *argv], capture_output=True, text=True)
        if done.returncode != 0:
            said = done.stderr.strip().partition("\n")[0]
            raise MachineMissing(
                f"the lab cannot use {what} on this kernel: {said}",
                hint="if this is a container, use a virtual machine instead",
            )
