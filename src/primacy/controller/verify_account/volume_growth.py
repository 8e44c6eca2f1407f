"""The part of an instance's user data that grows a mounted ext4 with the nodes' code."""

from __future__ import annotations

import inspect
import re

from primacy_base.hosts import filesystem

DEVICE = "/dev/sdf"
FROM_GIB = 1
TO_GIB = 2
MOUNTED = "the file system is mounted"
GROWN = "it grew while mounted"
NOT_TRIED = "the instance lacks CAP_SYS_RESOURCE, as the lab's may"
GROWN_WITHIN_S = 240
_REPORT = re.compile(r"primacy-verify-volume: (.+)\.")

SCRIPT = f"""\

import glob, os, subprocess

nodes = {{"__name__": "filesystem"}}
exec({inspect.getsource(filesystem)!r}, nodes)

def report(text):
    with open("/dev/console", "w") as console:
        print("primacy-verify-volume: " + text + ".", file=console)

def outcome():
    disks = glob.glob("/dev/disk/by-id/nvme-Amazon_Elastic_Block_Store_vol*")
    device = next(disk for disk in disks if nodes["device_bytes"](disk) == {FROM_GIB} << 30)
    subprocess.run(["mkfs.ext4", "-q", device], check=True)
    subprocess.run(["mount", device, "/mnt"], check=True)
    report({MOUNTED!r})
    if not nodes["await_device"](device, {TO_GIB}, {GROWN_WITHIN_S}):
        return "the device kept its size"
    if not int(open("/proc/self/status").read().partition("CapEff:")[2].split()[0], 16) >> 24 & 1:
        return {NOT_TRIED!r}
    nodes["grow"](device)
    usage = os.statvfs("/mnt")
    return {GROWN!r} if usage.f_blocks * usage.f_frsize > {FROM_GIB} << 30 else "the mount kept its size"

try:
    report(outcome())
except Exception as error:
    report(repr(error))
"""


def reported(console: str) -> str:
    """Return the last report on the instance's console; empty if there is none yet."""
    return str(["", *_REPORT.findall(console)][-1])


def outcome(console: str) -> str:
    """Return the report that follows the mount; empty if there is none yet."""
    last = reported(console)
    return "" if last == MOUNTED else last
