"""A pattern of `existing` selects the hosts of the original, and Ansible does not warn of it."""

from __future__ import annotations

import importlib.util
from pathlib import Path

import pytest
from ansible.inventory.manager import InventoryManager
from ansible.parsing.dataloader import DataLoader

SPEC = importlib.util.spec_from_file_location(
    "host_patterns", Path(__file__).parents[3] / "plugins/filter/host_patterns.py"
)
host_patterns = importlib.util.module_from_spec(SPEC)
SPEC.loader.exec_module(host_patterns)

RUNNING = {"db": ["db1", "db2"], "nat": ["nat-a"], "up": ["db1", "nat-a"]}


@pytest.mark.parametrize("groups", [RUNNING, {"db": ["db1"]}, {}], ids=["running", "stopped", "new"])
@pytest.mark.parametrize(
    "pattern", ["nat:&up", "app:&up", "db:app", "db2", "~^(db|db_next)$:&up", "db:!read*", "app:!db"]
)
def test_the_hosts_are_the_same(pattern: str, groups: dict[str, list[str]], monkeypatch) -> None:
    inventory = InventoryManager(DataLoader(), parse=False)
    for group, hosts in groups.items():
        for host in hosts:
            inventory.add_host(host, inventory.add_group(group))
    inventory.reconcile_inventory()
    monkeypatch.setattr("ansible.constants.HOST_PATTERN_MISMATCH", "ignore")
    expected = inventory.get_hosts(pattern)
    inventory.clear_pattern_cache()
    monkeypatch.setattr("ansible.constants.HOST_PATTERN_MISMATCH", "error")

    assert inventory.get_hosts(host_patterns.existing(pattern, inventory.get_groups_dict())) == expected
