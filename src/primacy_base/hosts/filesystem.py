"""Grows an ext4 file system to the size of its device.

verify_account.yml sends this file alone as an instance's user data, so it imports only the standard library.

A mounted file system grows through its journal, so a crash is harmless. If the kernel refuses, a marker
requests growth at the next boot, before the mount. That needs a full check, and is only the fallback.
"""

from __future__ import annotations

import argparse
import fcntl
import os
import re
import subprocess
import sys
import time
from pathlib import Path

GIB = 1 << 30
MARKER = Path("/var/lib/primacy-storage/grow-at-boot")
RESIZING = "resizing"  # in the marker, between the check and the end of resize2fs
DEVICE_S = 300.0
PROGRAM_S = 24 * 3600.0  # for a full check of the largest volume
UNUSABLE_BYTES = 128 << 20  # ext4 may leave out an incomplete last block group


class CannotGrow(Exception):
    """The file system keeps its size."""


def device_bytes(device: str) -> int:
    with Path(device).open("rb") as opened:
        return opened.seek(0, os.SEEK_END)


def filesystem_bytes(device: str) -> int:
    header = dict(re.findall(r"^Block (count|size): +(\d+)$", _run("dumpe2fs", "-h", device), re.MULTILINE))
    return int(header["count"]) * int(header["size"])


def await_device(device: str, size_gib: int, timeout_s: float) -> bool:
    """Wait until the device has this size: EC2 reports it earlier. False after the timeout."""
    deadline = time.monotonic() + timeout_s
    while device_bytes(device) < size_gib * GIB:
        if time.monotonic() > deadline:
            return False
        time.sleep(0.5)
    return True


def grow(device: str, marker: Path = MARKER) -> bool:
    """Grow the mounted file system. False if it already fills the device. Raises CannotGrow."""
    if _fills(device):
        marker.unlink(missing_ok=True)
        return False
    marker.parent.mkdir(exist_ok=True)
    with marker.with_name("lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # the timer and site.yml: the kernel refuses the second
        try:
            _resize(device)
        except CannotGrow as refused:
            marker.touch()
            raise CannotGrow(
                f"{refused}. Reboot this node, after a switchover if it is the primary: the file system is"
                " then checked and grown before it is mounted"
            ) from None
    marker.unlink(missing_ok=True)
    return True


def grow_to(device: str, size_gib: int, dry: bool = False) -> dict[str, object]:
    """Grow the mounted file system once its device has this size. Raises CannotGrow."""
    if dry:
        return _growth(device, size_gib)
    if not await_device(device, size_gib, DEVICE_S):
        raise CannotGrow(f"{device} does not have {size_gib} GiB yet. Run `primacy apply` again later")
    return {"changed": grow(device)}


def _growth(device: str, size_gib: int) -> dict[str, object]:
    """Describe what `grow_to` would do, as Ansible's diff."""
    old_bytes = filesystem_bytes(device)
    new_bytes = max(size_gib * GIB, device_bytes(device))
    if new_bytes - old_bytes < UNUSABLE_BYTES:
        # `grow` would withdraw the request for a full check at the next boot.
        return {"changed": False, "is_due": True} if MARKER.exists() else {"changed": False}
    before, after = ({"size": f"{round(size / GIB)} GiB"} for size in (old_bytes, new_bytes))
    return {"changed": True, "diff": [{"after_header": "data file system", "before": before, "after": after}]}


def grow_at_boot(device: str, marker: Path = MARKER) -> bool:
    """Check and grow the unmounted file system. After a crash, the marker makes the next boot repeat both."""
    # An interrupted resize2fs leaves an invalid resize inode, which -p does not repair. Otherwise -y would
    # answer questions that need an operator.
    repair = "-y" if marker.read_text() == RESIZING else "-p"
    _run("e2fsck", "-f", repair, device, succeeds=(0, 1))  # 1: errors were corrected
    with marker.open("w") as file:
        print(RESIZING, end="", file=file, flush=True)
        os.fsync(file.fileno())
    _resize(device)
    marker.unlink(missing_ok=True)
    return True


def _fills(device: str) -> bool:
    return device_bytes(device) - filesystem_bytes(device) < UNUSABLE_BYTES


def _resize(device: str) -> None:
    _run("resize2fs", device)
    if not _fills(device):
        raise CannotGrow(f"resize2fs succeeded, but the file system is still smaller than {device}")


def _run(*argv: str, succeeds: tuple[int, ...] = (0,)) -> str:
    environment = os.environ | {"LC_ALL": "C"}
    try:
        done = subprocess.run(argv, capture_output=True, text=True, env=environment, timeout=PROGRAM_S)
    except subprocess.TimeoutExpired as error:
        raise CannotGrow(str(error)) from None
    if done.returncode not in succeeds:
        output = " ".join((done.stderr or done.stdout).split())
        raise CannotGrow(f"`{' '.join(argv)}` exited with {done.returncode}: {output}")
    return done.stdout


def main() -> None:
    parser = argparse.ArgumentParser(description="Grow an ext4 file system to the size of its device.")
    parser.add_argument("device")
    parser.add_argument("--boot", action="store_true", help="the file system is not mounted")
    args = parser.parse_args()
    try:
        if (grow_at_boot if args.boot else grow)(args.device):
            print("grown")
    except (CannotGrow, OSError) as error:
        sys.exit(str(error))


if __name__ == "__main__":
    main()
