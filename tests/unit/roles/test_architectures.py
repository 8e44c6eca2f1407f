"""Graviton: the nodes' packages exist for it, and no instance is stopped for a type that it cannot run."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest
from tests.unit.roles.region import ROOT, PlayFailed, empty_region

pytestmark = [pytest.mark.playbook, pytest.mark.needs("ssh-keygen")]


@pytest.mark.parametrize("python", ["3.11", "3.13"])  # of Debian 12 and 13
def test_every_locked_package_has_an_arm64_wheel(tmp_path: Path, python: str) -> None:
    """Asks the package index. The nodes have no compiler."""
    platforms = [
        f"--platform=manylinux{glibc}_aarch64" for glibc in ("2014", *(f"_2_{n}" for n in range(17, 37)))
    ]
    install = [
        sys.executable,
        "-m",
        "pip",
        "install",
        "--dry-run",
        "--ignore-installed",
        f"--target={tmp_path}",
    ]
    wheels = ["--only-binary=:all:", f"--python-version={python}", *platforms]

    done = subprocess.run(
        [*install, *wheels, "-r", ROOT / "requirements-node.lock"],
        capture_output=True,
        text=True,
        timeout=900,
    )

    assert done.returncode == 0, done.stderr
    assert "aarch64.whl" in done.stdout


def test_a_type_of_another_architecture_is_refused_by_name(tmp_path: Path) -> None:
    node = {"primacy_role": "db", "ec2_instance_type": "m7i.large", "ec2_architecture": "x86_64"}
    with empty_region(tmp_path) as region:
        region.play("scaling", "check_architecture", **node, primacy_instance_types={"db": "r7a.large"})

        with pytest.raises(PlayFailed, match=r"ArchitectureDiffers[^(]*\(x86_64\)[^(]*m7g.large\s+\(arm64\)"):
            region.play("scaling", "check_architecture", **node, primacy_instance_types={"db": "m7g.large"})
