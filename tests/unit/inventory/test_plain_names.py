"""A setting's old name does what today's name does, and the two cannot disagree."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from ansible_collections.primacy.primacy.plugins.filter import inventory as filters

from primacy.cli.cluster import inventory_files
from primacy.controller.preflight import controller_policy
from primacy_base.inventory import aliases, copies, definitions, features, variables
from primacy_base.inventory.indirect import Plain

ROOT = Path(__file__).parents[3]
WRITER = {"name": "writer", "vip": "172.16.52.1", "port": 5432}
READER = {"name": "reports", "vip": "172.16.52.2", "port": 5432}
PLAIN: dict[str, Any] = {
    "primacy_egress": "nat-gateway",
    "primacy_ha_stack": "pacemaker",
    "primacy_fencing": {"method": "stop-instance", "on_timeout": "wait", "undo": "manual"},
    "primacy_endpoints": [WRITER | {"target": "primary"}, READER | {"target": "reader"}],
}
RELEASED: dict[str, Any] = {
    "primacy_way_out": "nat-gateway",
    "ha_stack": "pacemaker",
    "primacy_fencing": {"method": "stop-instance", "when_unanswered": "wait", "undo": "person"},
    "primacy_endpoints": [WRITER | {"leads_to": "primary"}, READER | {"leads_to": "reader"}],
}
# What the roles make of the settings, for one host per spelling.
PLAY = """
- hosts: all
  gather_facts: false
  vars_files: [ROOT/roles/failover_agent/vars/main.yml, ROOT/roles/preflight/vars/main.yml]
  tasks:
    - primacy_save_value:
        path: "{{ inventory_dir }}/{{ inventory_hostname }}.read"
        value: "{{ read | to_json }}"
      vars:
        read:
          egress: "{{ primacy_egress }}"
          stack: ["{{ primacy_ha_stack }}", "{{ primacy_has_pacemaker }}"]
          fencing: ["{{ preflight__fencing }}", "{{ failover_agent__agent_config.fencing }}"]
          agent: "{{ failover_agent__endpoints }}"
          services: "{{ app_host_endpoints }}"
          pool: ["{{ primacy_pool_connections }}", "{{ primacy_max_connections }}"]
"""


def problems(values: dict[str, Any]) -> list[str]:
    return variables.problems(values, filters._specs()[0])


@pytest.mark.parametrize("values", [PLAIN, RELEASED, PLAIN | RELEASED])
def test_either_spelling_is_valid_and_turns_on_the_same_features(values: dict[str, Any]) -> None:
    assert problems(values) == []
    assert features.declared(values) == features.declared(RELEASED)


@pytest.mark.parametrize("name", ["primacy_egress", "primacy_way_out"])
def test_a_rule_holds_for_either_name_and_speaks_of_the_one_in_use(name: str) -> None:
    (problem,) = problems({"primacy_ssh_cidrs": ["192.0.2.0/24"], name: "endpoints"})

    assert {one for one in ("primacy_egress", "primacy_way_out") if one in problem} == {name}


@pytest.mark.parametrize(
    "values",
    [
        {"primacy_egress": "endpoints", "primacy_way_out": "nat-gateway"},
        {"primacy_ha_stack": "agents", "ha_stack": "pacemaker"},
        {"primacy_fencing": {"on_timeout": "wait", "when_unanswered": "promote"}},
        {"primacy_endpoints": [READER | {"target": "pool", "leads_to": "reader"}]},
        {"primacy_egress": "nat"},
        {"primacy_fencing": {"on_timeout": "hope"}},
        {"primacy_endpoints": [READER | {"target": "standby"}]},
    ],
)
def test_two_values_and_a_wrong_one_are_refused(values: dict[str, Any]) -> None:
    (problem,) = problems(values)

    assert problem.startswith("InventoryRefused: ")


@pytest.mark.parametrize("values", [PLAIN, RELEASED])
def test_a_copy_inherits_the_egress_but_not_pacemaker_under_todays_names(values: dict[str, Any]) -> None:
    written = Plain([definitions.VariablesFile(Path(), "all", values)])

    inherited = copies.inherited(values, written)

    assert inherited.kept == {"primacy_egress": "nat-gateway", "primacy_ha_stack": "agents"}
    assert inherited.indirect == []


@pytest.mark.parametrize("name", ["primacy_egress", "primacy_way_out"])
@pytest.mark.parametrize(
    ("egress", "creates_gateways"), [("nat-gateway", True), ("nat-instances", False), ("endpoints", False)]
)
def test_the_controllers_policy_follows_the_egress(name: str, egress: str, creates_gateways: bool) -> None:
    values = aliases.current({"primacy_cluster": "shop", "primacy_region": "eu-central-1", name: egress})

    settings = controller_policy.Settings(values)

    assert egress in settings.features()
    assert ("CreateNatGateway" in json.dumps(controller_policy.build(settings))) is creates_gateways


@pytest.mark.playbook
@pytest.mark.parametrize("values", [PLAIN, RELEASED])
def test_our_commands_get_todays_names(tmp_path: Path, values: dict[str, Any]) -> None:
    (tmp_path / "group_vars").mkdir()
    (tmp_path / "group_vars/all.yml").write_text(json.dumps(values))

    read = inventory_files.variables([str(tmp_path)], list(PLAIN))

    assert read == PLAIN


@pytest.fixture(scope="module")
def read_by_roles(tmp_path_factory: pytest.TempPathFactory) -> dict[str, Any]:
    """What the roles make of each host's settings. Their defaults are the inventory's lowest layer here."""
    place = tmp_path_factory.mktemp("names")
    hosts = {
        "plain": PLAIN,
        "released": RELEASED,
        "few": {"postgresql_settings": {"Max_Connections": 60}},
        "lenient": {"postgresql_settings": {"max_connections": 60}, "primacy_strict_inventory": False},
        "many": {"postgresql_settings": {"max_connections": "1000"}},
    }
    cluster = {
        "primacy_vip_writer": WRITER["vip"],
        "primacy_generation": 1,
        "primacy_secrets_dir": str(place),
    }
    (place / "hosts.json").write_text(
        json.dumps({"all": {"hosts": {name: cluster | own for name, own in hosts.items()}}})
    )
    (place / "group_vars/all").mkdir(parents=True)
    for role in ("primacy", "app_host", "failover_agent", "preflight", "provision"):
        for file in (ROOT / "roles" / role / "defaults").rglob("*.yml"):
            (place / f"group_vars/all/{role}-{file.name}").symlink_to(file)
    (place / "play.yml").write_text(PLAY.replace("ROOT", str(ROOT)))

    argv = [Path(sys.executable).parent / "ansible-playbook", "-i", place / "hosts.json", place / "play.yml"]
    plugins = {"ANSIBLE_ACTION_PLUGINS": str(ROOT / "src/primacy/cli/playbook/action_plugins")}
    done = subprocess.run(argv, cwd=ROOT, env=os.environ | plugins, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
    return {name: json.loads((place / f"{name}.read").read_text()) for name in hosts}


@pytest.mark.playbook
def test_the_roles_and_the_agent_get_the_same_from_either_spelling(read_by_roles: dict[str, Any]) -> None:
    plain = read_by_roles["plain"]

    assert plain == read_by_roles["released"]
    assert (plain["egress"], plain["stack"]) == ("nat-gateway", ["pacemaker", True])
    assert plain["fencing"] == [PLAIN["primacy_fencing"], RELEASED["primacy_fencing"]]
    assert plain["agent"] == [WRITER, READER | {"leads_to": "reader"}]


@pytest.mark.playbook
def test_the_pools_are_measured_against_the_effective_max_connections(read_by_roles: dict[str, Any]) -> None:
    pools = {name: read_by_roles[name]["pool"] for name in ("plain", "few", "lenient", "many")}

    assert pools == {"plain": [135, 200], "few": [30, 60], "lenient": [135, 60], "many": [135, 1000]}
