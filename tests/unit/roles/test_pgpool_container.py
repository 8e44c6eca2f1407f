"""The build context of the pgpool image, written with the inventory that the manual shows."""

from __future__ import annotations

import subprocess
import sys
import textwrap
from pathlib import Path

import pytest

pytestmark = pytest.mark.playbook

ROOT = Path(__file__).parents[3]
PAGE = ROOT / "docs/how-to/pgpool-for-rds.md"


@pytest.fixture(scope="module")
def inventory(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """As a reader types it, with the authority's file beside it, and what the playbook wrote there."""
    place = tmp_path_factory.mktemp("orders")
    first, more = (textwrap.dedent(part.split("```")[0]) for part in PAGE.read_text().split("```yaml\n")[1:3])
    settings = textwrap.indent(more.rstrip(), " " * 4)
    (place / "hosts.yml").write_text(first.replace("  hosts:\n", f"{settings}\n  hosts:\n", 1))
    (place / "global-bundle.pem").write_text("the authority\n")
    write(place)
    return place


def write(inventory: Path) -> str:
    playbook = str(Path(sys.executable).parent / "ansible-playbook")
    command = (playbook, "-i", str(inventory), "playbooks/pgpool_container.yml")
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=300)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def test_the_manuals_inventory_produces_a_build_directory_without_secrets(inventory: Path) -> None:
    image = inventory / "pgpool-image"
    files = {str(path.relative_to(image)): path.read_text() for path in image.rglob("*") if path.is_file()}
    assert "orders-2.abc123" in files["root/etc/primacy/pgpool/pgpool.conf"]
    assert files["root/etc/primacy/pgpool/ca.crt"] == "the authority\n"
    secrets = [path.read_text().strip() for path in (inventory / ".secrets").rglob("*.key")]
    assert len(secrets) == 2
    assert not [name for name, text in files.items() if "PRIVATE KEY" in text]


def test_a_second_run_reads_the_same_inventory_and_changes_nothing(inventory: Path) -> None:
    """The folder lies where inventories are looked for."""
    assert "changed=0" in write(inventory)
