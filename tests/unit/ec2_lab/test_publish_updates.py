"""`ec2-lab publish-updates`, with real packages in a tiny image."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from ec2_lab.errors import LabError
from ec2_lab.image import debs, mirror, recipe
from ec2_lab.updates import kernel
from ec2_lab.updates.publish import publish

pytestmark = pytest.mark.needs("dpkg-deb")

PACKAGES = {"pgpool2": "libpgpool2 (= 1:4-2)", "libpgpool2": "libc6", "rsync": "libc6"}


@pytest.fixture
def image(tmp_path: Path) -> Path:
    root = tmp_path / "image/rootfs"
    for folder in (recipe.APT_FOLDER, "var/lib/dpkg", "usr/lib"):
        (root / folder).mkdir(parents=True)
    (root / "var/lib/dpkg/status").touch()
    (root / "usr/lib/os-release").write_text("VERSION_CODENAME=trixie\n")
    for name, needs in PACKAGES.items():
        fields = {"Package": name, "Version": "1:4-2", "Depends": needs, **kernel.FIELDS}
        debs.build(fields, {name: "content"}, root / recipe.APT_FOLDER / f"{name}.deb")
    mirror.write_index(root / recipe.APT_FOLDER)
    return root


def listed(suite: Path) -> dict[str, debs.Fields]:
    return debs.stanzas(suite / "dists/trixie-security/main/binary-amd64/Packages")


def test_each_publication_raises_a_package_and_its_exact_dependencies(image: Path, tmp_path: Path) -> None:
    publish(tmp_path / "suite", image, ["pgpool2"], [])
    versions = publish(tmp_path / "suite", image, ["libpgpool2"], [])

    assert versions == {"pgpool2": "1:4-2+lab2", "libpgpool2": "1:4-2+lab2"}
    assert listed(tmp_path / "suite")["pgpool2"]["Depends"] == "libpgpool2 (= 1:4-2+lab2)"
    assert len(list((tmp_path / "suite/pool").iterdir())) == 2


def test_a_broken_package_has_its_files_and_fails_to_configure(image: Path, tmp_path: Path) -> None:
    publish(tmp_path / "suite", image, [], ["rsync"])

    deb = tmp_path / "suite" / listed(tmp_path / "suite")["rsync"]["Filename"]
    subprocess.run(["dpkg-deb", "--raw-extract", deb, tmp_path / "tree"], check=True)
    assert (tmp_path / "tree/rsync").read_text() == "content"
    assert subprocess.run([tmp_path / "tree/DEBIAN/postinst", "configure"]).returncode == 1


def test_an_unknown_package_publishes_nothing(image: Path, tmp_path: Path) -> None:
    with pytest.raises(LabError):
        publish(tmp_path / "suite", image, ["rsync", "pgpool"], [])

    assert not (tmp_path / "suite").exists()
