"""Publish higher versions of the image's packages in a lab's security suite.

Simulated:
- [assumed] security updates come from the suite `CODENAME-security`, with origin `Debian` and label
  `Debian-Security`; hosts see them after `apt-get update`
- [assumed (Debian changes the programs)] an update has the same files under a higher version, `+labN`; only
  PostgreSQL 18 changes to a newer minor version
- [not simulated] the signature of the security suite
"""

from __future__ import annotations

import fcntl
import re
import subprocess
import tempfile
from collections.abc import Collection, Mapping
from pathlib import Path

from ec2_lab import enter
from ec2_lab.errors import CommandFailed, LabError
from ec2_lab.image import debs, recipe
from ec2_lab.model import LabPaths
from ec2_lab.updates import kernel, suite

USUAL = re.compile(r"postgresql(-client)?-\d+|libpq5|libssl3(t64)?|pgbouncer|pgpool2|pacemaker|corosync")
RUNNING_KERNEL = "running-kernel.deb"


def publish(
    folder: Path, image_root: Path, names: Collection[str], broken: Collection[str]
) -> dict[str, str]:
    """Publish `names` and `broken`, or the usual packages if both are empty. Return the versions by name.

    Each call publishes higher versions than the last. Raises LabError for an unknown package.
    """
    known = _known(image_root)
    wanted = {*names, *broken} or {*filter(USUAL.fullmatch, known), kernel.METAPACKAGE}
    if unknown := sorted(wanted - {*known, kernel.METAPACKAGE}):
        raise LabError(
            f"the hosts' image has no package {', '.join(unknown)}",
            hint=f"`ec2-lab exec HOST -- apt list` shows the packages; the kernel is {kernel.METAPACKAGE}",
        )
    suite.create(folder, image_root)
    with (folder / "publications").open("a+") as log, tempfile.TemporaryDirectory(dir=folder) as scratch:
        fcntl.flock(log, fcntl.LOCK_EX)
        log.seek(0)
        number = len(log.readlines()) + 1
        print(*sorted(wanted), file=log, flush=True)
        work = Path(scratch)
        chosen = _with_exact_dependencies(wanted - {kernel.METAPACKAGE}, known)
        versions = {name: f"{known[name]['Version']}+lab{number}" for name in sorted(chosen)}
        for name, version in versions.items():
            source = Path(known[name].get("Filename", work / "installed"))
            if "Filename" not in known[name]:
                debs.rebuild_installed(image_root, known[name], source)
            target = work / f"{name}_{version.rpartition(':')[2]}.deb"
            debs.renumber(source, target, versions, broken=name in broken)
        if kernel.METAPACKAGE in wanted:
            kernel.build_running(folder / RUNNING_KERNEL)
            versions |= kernel.build_update(number, work, broken=kernel.METAPACKAGE in broken)
        for deb in work.glob("*.deb"):
            for superseded in (folder / "pool").glob(f"{deb.name.partition('_')[0]}_*"):
                superseded.unlink()
            deb.rename(folder / "pool" / deb.name)
        suite.write_index(folder, image_root)
    return versions


def install_running_kernel(paths: LabPaths, host: str) -> None:
    """Give a running host the kernel package that the published one updates, unless it has one."""
    script = (
        f"dpkg-query --showformat='${{Version}}' --show {kernel.METAPACKAGE} | grep -q ."
        f" || {{ dpkg --install {suite.MOUNT_POINT}/{RUNNING_KERNEL} && sync --file-system /; }}"
    )
    try:
        argv = enter.command_in(paths, host, ["sh", "-c", script])
    except enter.HostOff:
        return  # it has stopped since the hosts were listed, as a read replica may
    done = subprocess.run(argv, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if done.returncode:
        raise CommandFailed(
            f"could not install {kernel.METAPACKAGE} on {host}: {done.stderr.strip()[-400:]}",
            hint="wait until apt has finished on that host, and publish again",
        )


def _known(image_root: Path) -> dict[str, debs.Fields]:
    """Return the image's packages by name. Those that it has as a file have an absolute `Filename`."""
    known = debs.stanzas(image_root / "var/lib/dpkg/status")
    for folder, index in recipe.indexes(image_root):
        for name, fields in debs.stanzas(index).items():
            known[name] = fields | {"Filename": str(folder / fields["Filename"])}
    return known


def _with_exact_dependencies(names: set[str], known: Mapping[str, debs.Fields]) -> set[str]:
    """Add the packages that can be installed only in the same version as one of `names`."""
    pairs = [
        {name, other}
        for name, fields in known.items()
        for other in debs.EXACT_DEPENDENCY.findall(f"{fields.get('Depends')} {fields.get('Pre-Depends')}")
        if other in known
    ]
    while more := {name for pair in pairs if pair & names for name in pair} - names:
        names = names | more
    return names
