"""Both inventories ask EC2 the same way and set the same things; a real account differs in values alone."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
import yaml

INVENTORIES = Path(__file__).parents[2] / "inventory"
ONLY_FOR_NEW_CLUSTERS = {"primacy_sizing", "primacy_overcommit"}


def read(inventory: str, file: str) -> dict[str, Any]:
    found: dict[str, Any] = yaml.safe_load((INVENTORIES / inventory / file).read_text())
    return found


@pytest.mark.parametrize("lab", ["lab", "lab-partner"])
def test_the_lab_uses_the_same_inventory_plugin_but_limits_the_endpoint(lab: str) -> None:
    asked = read(lab, "aws_ec2.yml")

    assert asked.pop("api_networks")
    assert asked == read("example", "aws_ec2.yml") == {"plugin": "primacy.primacy.cluster"}
    assert read(lab, "controller.yml") == read("example", "controller.yml")


def test_an_example_has_every_setting_that_the_lab_has() -> None:
    lab, example = (read(name, "group_vars/all/cluster.yml") for name in ("lab", "example"))
    assert set(example) - ONLY_FOR_NEW_CLUSTERS == set(lab)


def test_the_examples_connection_file_has_the_labs_ssh_options_and_overrides_no_setting() -> None:
    lab, example = (read(name, "group_vars/all/connection.yml") for name in ("lab", "example"))
    assert set(example) == {name for name in lab if name.startswith("ansible_")}


def test_no_default_of_ours_wins_over_what_an_inventory_sets() -> None:
    """Ansible puts `group_vars/all` beside the playbooks above the inventory's."""
    beside = yaml.safe_load((INVENTORIES.parent / "playbooks/group_vars/all/derived.yml").read_text())
    specs = yaml.safe_load((INVENTORIES.parent / "roles/settings/meta/argument_specs.yml").read_text())

    settings = {name for entry in specs["argument_specs"].values() for name in entry["options"]}
    assert settings & set(beside) == set()
