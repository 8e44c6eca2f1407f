"""Build the image: bootstrap Debian, fill the mirrors, dress the root as cloud-init would find it."""

from __future__ import annotations

import fcntl
import os
import shutil
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path

from ec2_lab.errors import MachineMissing
from ec2_lab.image import conda_forge, extensions, mirror, recipe
from ec2_lab.image import pgdg as pgdg_repository
from ec2_lab.image.programs import run
from ec2_lab.image.recipe import Release
from ec2_lab.model import LabPaths

Progress = Callable[[str], None]

DISK_NEEDED_BYTES = 3 << 30
UNUSED_AFTER_S = 24 * 3600
WHEEL_FOLDER = "srv/mirror/wheels"
# Units that cannot work, or only cost time, where a kernel is shared and nobody sits at a console.
# debugfs and tracefs would show the whole machine to a host.
MASKED_UNITS = (
    "console-getty.service",
    "dev-hugepages.mount",
    "e2scrub_all.timer",
    "e2scrub_reap.service",
    "getty.target",
    "modprobe@.service",
    "sys-fs-fuse-connections.mount",
    "sys-kernel-debug.mount",
    "sys-kernel-tracing.mount",
    "systemd-modules-load.service",
    "systemd-pcrphase.service",
)
DPKG_OPTIONS = (
    "force-unsafe-io",  # for speed; a real host syncs each file, here apt does all at its end (90one-sync)
    "path-exclude=/usr/share/man/*",
    "path-exclude=/usr/share/doc/*",
    "path-exclude=/usr/share/locale/*",
    "path-exclude=/usr/share/info/*",
)


def build(progress: Progress, postgres: int = recipe.POSTGRES, pgdg: bool = False) -> Path:
    """Return the root folder of the image whose hosts can install it, building it the first time.

    With `pgdg` it is the image with a stand-in for PostgreSQL's own repository, whatever `postgres` is.
    Safe to call from several processes at once: one builds, the others wait. Raises MachineMissing
    where this machine cannot, CommandFailed where a program refused.
    """
    _check_machine()
    images = LabPaths("any").images
    images.mkdir(parents=True, exist_ok=True)
    finished = images / recipe.content_hash(postgres, pgdg)
    with (images / ".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not finished.is_dir():
            _remove_unfinished(images)
            _build_into(finished, postgres, pgdg, progress)
        os.utime(finished)
        _remove_unused(images, keep=finished)
    return finished / "rootfs"


def _check_machine() -> None:
    if os.geteuid() != 0:
        raise MachineMissing(f"the image needs root, we are uid {os.geteuid()}", hint="run the lab with sudo")
    machine = os.uname().machine
    if machine != "x86_64":
        raise MachineMissing(
            f"the lab's wheels are for x86_64, this is {machine}", hint="use an x86_64 machine"
        )


def _check_disk(folder: Path) -> None:
    free = shutil.disk_usage(folder).free
    if free < DISK_NEEDED_BYTES:
        raise MachineMissing(
            f"{folder} has {free >> 20} MiB free, the image needs {DISK_NEEDED_BYTES >> 20} MiB",
            hint="remove old images there that no lab uses, or give the file system room",
        )


def _remove_unfinished(images: Path) -> None:
    # We hold the lock, so a temporary folder here belongs to a build that was killed.
    for left in images.glob(".building-*"):
        _unmount_below(left)  # a build of an earlier version left mounts, too
        shutil.rmtree(left)


def _unmount_below(folder: Path) -> None:
    """Nothing may be deleted through a mount."""
    places = [Path(line.split()[1]) for line in Path("/proc/self/mounts").read_text().splitlines()]
    for place in reversed([place for place in places if place.is_relative_to(folder)]):
        run(["umount", "--", str(place)], hint=f"somebody uses {place}: end that, or restart this machine")


def _remove_unused(images: Path, keep: Path) -> None:
    """Delete images that no host's disk stands on and that nobody asked for in the last day."""
    paths = LabPaths("any")
    links = [link for labs in (paths.disks.parent, paths.frozen) for link in labs.glob("*/*/image")]
    needed = {link.readlink().parent for link in links if link.is_symlink()} | {keep}
    for image in images.iterdir():
        if image.is_dir() and image not in needed and time.time() - image.stat().st_mtime > UNUSED_AFTER_S:
            shutil.rmtree(image)


def _build_into(finished: Path, postgres: int, pgdg: bool, progress: Progress) -> None:
    release = recipe.release_of(postgres, pgdg)
    versions = recipe.PGDG if pgdg else (postgres,)
    began = time.monotonic()
    _check_disk(finished.parent)
    work = Path(tempfile.mkdtemp(prefix=".building-", dir=finished.parent))
    try:
        with ThreadPoolExecutor(1) as pool:
            wheels = work / "wheels"
            for folder in (wheels, work / "debs", work / "pgdg"):
                folder.mkdir()
            wheels_done = pool.submit(mirror.download_wheels, wheels, release.python)
            packed = [major for major in versions if major in recipe.CONDA_FORGE]
            packing = [pool.submit(_pack, major, work, pgdg, progress) for major in packed]
            older = [major for major in versions if major not in (*release.postgres, *packed)]
            _bootstrap(work, release, older, progress)
            for done in packing:
                done.result()
            _collect(work, wheels_done, progress)
        if pgdg:
            progress("signing the stand-in for PostgreSQL's repository")
            pgdg_repository.write(work / "rootfs", release, list((work / "pgdg").glob("*.deb")))
        shutil.rmtree(work / "pgdg")
        _dress(work / "rootfs")
        work.chmod(0o755)
        work.rename(finished)
    finally:
        shutil.rmtree(work, ignore_errors=True)  # gone already after the rename
    progress(f"host image {finished.name} ready after {time.monotonic() - began:.0f} s")


def _pack(major: int, work: Path, pgdg: bool, progress: Progress) -> None:
    """Pack an early minor version for the hosts, and the newest for `ec2-lab publish-updates`."""
    progress(f"packing conda-forge's PostgreSQL {recipe.FIRST_MINOR[major]} and its newest {major}")
    needs = f"libpq5 (>= {major})" if pgdg else ""
    conda_forge.pack(recipe.FIRST_MINOR[major], work, work / ("pgdg" if pgdg else "debs"), needs)
    conda_forge.pack(str(major), work, work / recipe.NEWER_FOLDER, needs)
    mirror.write_index(work / recipe.NEWER_FOLDER)
    if pgdg:
        extensions.pack(major, recipe.release_of(major, pgdg), work / "pgdg")
        conda_forge.pack_postgis(recipe.FIRST_MINOR[major], work, work / "pgdg")


def _bootstrap(work: Path, release: Release, older: list[int], progress: Progress) -> None:
    """Make the root, and download the mirror's packages; into pgdg/ the `older` servers and PostGIS."""
    sources = mirror.debian_sources(release)
    progress(f"bootstrapping Debian {release.codename} from {sources[0].split()[2]}")
    debs = work / "debs"
    # mmdebstrap's own apt settings and lists serve for the download, so nothing has to run inside.
    download = (
        'APT_CONFIG="$MMDEBSTRAP_APT_CONFIG" apt-get --yes --no-install-recommends --download-only'
        f" -o APT::Sandbox::User=root -o Dir::Cache::Archives={debs}/"
        f" install {' '.join(recipe.mirrored(release))}"
    )
    headers = 'APT_CONFIG="$MMDEBSTRAP_APT_CONFIG" apt-get -o APT::Sandbox::User=root download'
    fetch_headers = f"cd {debs} && {headers} {' '.join(map(recipe.headers, release.postgres))}"
    if older:
        fetch_headers += f" && cd ../pgdg && {headers} {' '.join(map(recipe.headers, older))}"
        added = [*recipe.servers(older), recipe.postgis(max(release.postgres))]
        download += (
            f" && cd {debs} && ls >../mirrored && {download} {' '.join(added)}"
            " && ls | grep -vxFf ../mirrored | xargs mv -t ../pgdg && rm ../mirrored"
        )
    # What it mounts in the root (/proc, /sys, /dev) ends with it, also when it is killed.
    argv = ["unshare", "--mount", "--propagation=private", "--"]
    argv += ["mmdebstrap", "--mode=root", "--variant=minbase"]
    argv += [f"--include={','.join(recipe.packages('base'))}", f"--customize-hook={download}"]
    argv += [f"--customize-hook={fetch_headers}"]
    argv += ['--aptopt=Acquire::Languages "none"', '--aptopt=Acquire::Retries "3"']
    argv += [f"--dpkgopt={option}" for option in DPKG_OPTIONS]
    argv += [release.codename, str(work / "rootfs"), *sources]
    run(argv, hint="does `apt-get update` work on this machine, and does its mirror carry the release?")


def _collect(work: Path, wheels_done: Future[None], progress: Progress) -> None:
    root = work / "rootfs"
    apt = root / recipe.APT_FOLDER
    apt.mkdir(parents=True)
    for deb in (work / "debs").glob("*.deb"):
        shutil.move(deb, apt)
    mirror.repack(apt)
    count = mirror.write_index(apt)
    progress(f"{count} packages for the hosts' apt; waiting for the wheels of {recipe.NODE_LOCK.name}")
    wheels_done.result()
    shutil.move(work / "wheels", root / WHEEL_FOLDER)
    shutil.rmtree(work / "debs")


def _dress(root: Path) -> None:
    (root / "etc/apt/sources.list").unlink(missing_ok=True)
    shutil.copytree(recipe.FILES, root, dirs_exist_ok=True)
    _own_by_root(root)
    hint = "the bootstrapped root lacks a program; look at packages/base.txt"
    run(["chroot", str(root), "useradd", "--create-home", "--shell", "/bin/bash", "admin"], hint=hint)
    run(["systemctl", f"--root={root}", "mask", *MASKED_UNITS], hint=hint)
    run(
        ["systemctl", f"--root={root}", "enable", "ssh-host-key.service", "kernel-settings.service"],
        hint=hint,
    )
    for key in (root / "etc/ssh").glob("ssh_host_*"):
        key.unlink()
    (root / "etc/machine-id").write_text("")
    (root / "var/lib/dbus/machine-id").unlink(missing_ok=True)
    (root / "etc/resolv.conf").unlink(missing_ok=True)
    (root / "etc/resolv.conf").write_text("# the lab's VPC has no name server\n")
    # Newer than /usr: otherwise the first boot of every host rebuilds caches that are already right.
    for stamp in ("etc/.updated", "var/.updated"):
        (root / stamp).touch()


def _own_by_root(root: Path) -> None:
    # The checkout belongs to whoever cloned it, with whatever umask they had.
    for source in recipe.FILES.rglob("*"):
        copied = root / source.relative_to(recipe.FILES)
        os.chown(copied, 0, 0)
        executable = source.is_dir() or source.stat().st_mode & 0o100
        secret = copied.parent.name == "sudoers.d"
        copied.chmod(0o755 if executable else 0o440 if secret else 0o644)
