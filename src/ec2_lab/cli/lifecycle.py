"""The `up`, `freeze` and `down` commands, which manage a lab from outside its daemon."""

from __future__ import annotations

import contextlib
import fcntl
import os
import select
import shutil
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

from ec2_lab import pidfd
from ec2_lab.cli import preflight
from ec2_lab.daemon import Process
from ec2_lab.errors import LabError, NoSuchLab
from ec2_lab.frozen import FrozenRegions
from ec2_lab.model import LabPaths

START_DEADLINE_S = 60.0
END_DEADLINE_S = 60.0
LOG_TAIL_LINES = 15

Say = Callable[[str], None]


def host_image(postgres: int, say: Say, pgdg: bool) -> tuple[Path, int]:
    """Return the root of the image whose hosts can install this version, and its Debian release."""
    from ec2_lab import image
    from ec2_lab.preview import image as preview

    if postgres == preview.POSTGRES:
        return preview.build(say), preview.RELEASE.debian
    return image.build(say, postgres, pgdg), image.recipe.release_of(postgres, pgdg).debian


def up(paths: LabPaths, postgres: int, say: Say, pgdg: bool = False) -> None:
    """Start the lab unless it is already up. Builds the host image on first use."""
    preflight.check()
    with _alone(paths):
        if _answers(paths):
            say(f"lab {paths.name} is already up")
            return
        root, debian = host_image(postgres, say, pgdg)
        _remove(paths)
        paths.run.mkdir(parents=True, mode=0o700)
        _start(paths, root, debian)
        say(f"lab {paths.name} is up")


def up_from(paths: LabPaths, name: str, say: Say) -> None:
    """Start the lab as a copy of a frozen region; returns when its hosts have booted."""
    preflight.check()
    with _alone(paths):
        if _answers(paths):
            raise LabError(
                f"lab {paths.name} is already up, and a copy of {name} would replace its hosts and disks",
                hint=f"remove it with `ec2-lab --lab {paths.name} down`, or choose another lab with --lab",
            )
        _remove(paths)
        try:
            saved = FrozenRegions(paths.frozen).copy_to(name, paths)
        except BaseException:
            _remove(paths)
            raise
        paths.run.mkdir(parents=True, mode=0o700)
        _start(paths, Path(saved.image), saved.debian)
        say(f"lab {paths.name} is up, a copy of {name}")


def freeze(paths: LabPaths, name: str, say: Say) -> None:
    """Shut the hosts down, save the region under `name`, and remove the lab. A failure leaves it running."""
    from ec2_lab import call_lock, control

    preflight.check()
    regions = FrozenRegions(paths.frozen)
    with _alone(paths) as lock, contextlib.ExitStack() as until_removed:
        about = control.call(paths, "/status")
        regions.refuse_existing(name)
        until_removed.enter_context(call_lock.exclusive(paths))
        running = [host["id"] for host in control.call(paths, "/hosts") if host["state"] != "off"]
        try:
            say(f"shutting down {len(running)} hosts")
            control.call(paths, "/save", {})
            say("copying their disks")
            regions.save(name, paths, Path(about["image"]), about["debian"])
        except BaseException:
            for host in running:
                with contextlib.suppress(LabError):  # the reason why the freeze failed matters more
                    control.call(paths, "/fault", {"verb": "start", "host": host})
            raise
        _remove(paths)
        lock.unlink()
    say(f"lab {paths.name} is frozen and removed; `ec2-lab up --from {name}` starts a copy")


def down(paths: LabPaths, say: Say) -> None:
    """Remove the lab with its hosts and disks, whatever state it is in."""
    if os.geteuid() != 0:
        preflight.check()
    with _alone(paths) as lock:
        _remove(paths)
        lock.unlink()
    say(f"lab {paths.name} is removed")


@contextlib.contextmanager
def _alone(paths: LabPaths) -> Iterator[Path]:
    """Lock the lab against concurrent starts and removals; yields the lock file."""
    paths.run.parent.mkdir(parents=True, exist_ok=True)
    path = paths.run.with_suffix(".lock")
    while True:
        with path.open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            # The previous holder may have deleted the file, which would make this lock worthless.
            if path.exists() and path.stat().st_ino == os.fstat(lock.fileno()).st_ino:
                yield path
                return


def _answers(paths: LabPaths) -> bool:
    from ec2_lab import control

    if Process.running(paths) is None:
        return False
    try:
        control.call(paths, "/status")
    except NoSuchLab:
        return False
    return True


def _start(paths: LabPaths, image_root: Path, debian: int) -> None:
    log = paths.run / "daemon.log"
    hear, tell = os.pipe()
    argv = [sys.executable, "-m", "ec2_lab.daemon", "--lab", paths.name, "--image", str(image_root)]
    argv += ["--debian", str(debian)]
    with log.open("a") as out:
        child = subprocess.Popen(
            [*argv, "--ready-fd", str(tell)],
            stdin=subprocess.DEVNULL,
            stdout=out,
            stderr=out,
            pass_fds=(tell,),
            start_new_session=True,  # the lab outlives the terminal
            cwd="/",
        )
    os.close(tell)
    with os.fdopen(hear, "rb", buffering=0) as pipe:
        heard = select.select([pipe], [], [], START_DEADLINE_S)[0]
        if heard and pipe.read(16):
            return
    why = "exited during startup" if heard else f"was not ready within {START_DEADLINE_S:g} s"
    tail = "\n".join(log.read_text().splitlines()[-LOG_TAIL_LINES:])
    _end(Process.of(child.pid))
    raise LabError(
        f"the daemon of lab {paths.name} {why}. Its log ends with:\n{tail}",
        hint=f"the full log is {log}; `ec2-lab down` removes what is left",
    )


def _remove(paths: LabPaths) -> None:
    """Stop the daemon, then remove whatever it or an earlier, killed daemon left behind."""
    from ec2_lab import hosts, vpc

    _end(Process.running(paths))
    hosts.sweep(paths)
    vpc.sweep(paths)
    for directory in (paths.run, paths.disks):
        shutil.rmtree(directory, ignore_errors=not directory.exists())


def _end(process: Process | None) -> None:
    """Send SIGTERM, then SIGKILL if the process has not exited within END_DEADLINE_S."""
    if process is None:
        return
    try:
        handle = pidfd.open_process(process.pid)
    except ProcessLookupError:
        return
    try:
        for signal_number in (signal.SIGTERM, signal.SIGKILL):
            with contextlib.suppress(ProcessLookupError):
                pidfd.send_signal(handle, signal_number)
            if select.select([handle], [], [], END_DEADLINE_S)[0]:
                return
    finally:
        os.close(handle)
    raise LabError(
        f"process {process.pid} did not exit after SIGKILL",
        hint="it is blocked on disk I/O: look for state D in `ps`, and unfreeze any frozen file system",
    )
