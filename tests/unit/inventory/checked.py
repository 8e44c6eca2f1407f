"""An inventory that `primacy init` has written, and the playbooks' first check of it."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from ansible import context
from ansible.inventory.manager import InventoryManager
from ansible.parsing.dataloader import DataLoader
from ansible.plugins.loader import inventory_loader
from ansible.utils import vars as ansible_vars
from ansible.utils.display import Display
from ansible.vars.hostvars import HostVars
from ansible.vars.manager import VariableManager
from ansible_collections.primacy.primacy.plugins.filter import inventory as filters
from click.testing import CliRunner

from primacy.cli.main import main
from primacy_base.inventory import definitions

ROOT = Path(__file__).parents[3]
CLUSTER = "group_vars/all/cluster.yml"
PRODUCT = definitions.Product(ROOT)
INIT = ("init", "shop", "--region=eu-central-1", "--zones=eu-central-1a,eu-central-1b,eu-central-1c")


@dataclass(frozen=True)
class Verdict:
    refusals: list[str]
    warnings: list[str]
    variables: Any


Check = Callable[..., Verdict]


def append(inventory: Path, files: dict[str, str]) -> None:
    """Each text begins on a new file's second line, unless it is a vault."""
    for name, text in files.items():
        (inventory / name).parent.mkdir(parents=True, exist_ok=True)
        with (inventory / name).open("a") as file:
            file.write(f"{text}\n" if text.startswith("$") else f"\n{text}\n")


def write_inventory(directory: Path, *options: str) -> Path:
    """Run `primacy init`, and remove the file that asks EC2."""
    done = CliRunner().invoke(main, [*INIT, f"--directory={directory}", *options])
    assert done.exit_code == 0, done.output
    (directory / "aws_ec2.yml").unlink()
    return directory


@pytest.fixture
def inventory(tmp_path: Path) -> Path:
    return write_inventory(tmp_path / "shop", "--alerts=none")


def make_lenient(inventory: Path) -> None:
    file = inventory / CLUSTER
    file.write_text(file.read_text().replace("strict_inventory: true", "strict_inventory: false"))


@pytest.fixture
def check(monkeypatch: pytest.MonkeyPatch) -> Iterator[Check]:
    """Give Ansible's own reading of an inventory and a command line to the filter."""
    warnings: list[str] = []
    monkeypatch.setattr(Display(), "warning", lambda msg, **_: warnings.append(msg))
    monkeypatch.setattr(filters.definitions, "Product", lambda _root: PRODUCT)

    def run(
        inventory: Path,
        *extra: str,
        playbook: str = "",
        hosts: Sequence[str] = ("localhost",),
        **options: str,
    ) -> Verdict:
        playbook = playbook or f"primacy.primacy.{options.get('prefix', 'site').rstrip('_') or 'site'}"
        monkeypatch.setattr(context, "CLIARGS", {"extra_vars": extra, "args": (playbook,)})
        monkeypatch.setattr(ansible_vars.load_extra_vars, "extra_vars", None, raising=False)
        loader = DataLoader()
        listed = InventoryManager(loader, [str(inventory)], parse=False)
        for pattern, plugin in (("[cm]*.yml", "yaml"), ("*.ini", "ini")):
            for file in inventory.glob(pattern):
                inventory_loader.get(plugin).parse(listed._inventory, loader, str(file))
        listed.reconcile_inventory()
        manager = VariableManager(loader, listed)
        manager._options_vars["ansible_inventory_sources"] = [str(inventory)]
        hostvars = HostVars(listed, manager, loader)

        warnings.clear()
        refusals = filters.inventory_problems(hostvars, hosts, **options)
        return Verdict(refusals, [one for one in warnings if "HINT: " in one], hostvars["localhost"])

    yield run
    ansible_vars.load_extra_vars.extra_vars = None


def has_words(sentences: list[str], words: str) -> bool:
    return any(all(word in sentence for word in words.split()) for sentence in sentences)
