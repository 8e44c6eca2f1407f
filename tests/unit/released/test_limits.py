"""A lenient inventory that an earlier release accepted passes the checks of pools and policies."""

import pytest
from ansible.parsing.dataloader import DataLoader
from ansible.template import Templar
from tests.support.plays import ROOT, Play, load_collection

LOWERED = {"postgresql_settings": {"max_connections": 60}}
LENIENT = LOWERED | {"primacy_strict_inventory": False}


@pytest.mark.parametrize(
    ("settings", "error", "warns"),
    [
        ({}, "", False),
        (LENIENT, "", True),
        (LENIENT | {"primacy_pool_connections": 100}, "", True),
        (LENIENT | {"primacy_pool_connections": 181}, "PoolsDoNotFit", False),
        (LOWERED, "", False),
        (LOWERED | {"primacy_pool_connections": 99}, "PoolsDoNotFit", False),
        ({"postgresql_settings": {"max_connections": 1000}, "primacy_pool_connections": 600}, "", False),
    ],
)
def test_pools_above_a_lowered_limit_are_refused_only_by_a_strict_inventory(settings, error, warns):
    network = {"primacy_azs": ["a", "b"], "primacy_vpc_cidr": "10.0.0.0/16", "primacy_egress": "endpoints"}
    network["primacy_private_cidrs"] = ["10.0.1.0/24", "10.0.2.0/24"]

    play = Play({"db": ["db1", "db2"]}, network | settings, {}).run_role("preflight", "settings")

    assert play.error == error
    assert [call.arg("msg").partition(":")[0] for call in play.called("debug")] == ["PoolsDoNotFit"] * warns


@pytest.mark.parametrize("is_strict", [False, True])
def test_the_default_of_the_pools_needs_no_other_file(is_strict):
    load_collection()
    file = ROOT / "roles/primacy/defaults/main/settings.yml"
    defaults = DataLoader().load_from_file(str(file), trusted_as_template=True)
    templar = Templar(DataLoader(), defaults | {"primacy_strict_inventory": is_strict})

    assert templar.template(defaults["primacy_pool_connections"]) == 135


@pytest.mark.parametrize("copy_of", ["", "production"])
@pytest.mark.parametrize(("is_strict", "error"), [(False, ""), (True, "PoliciesTooLarge")])
def test_only_a_strict_inventory_needs_room_for_the_largest_restore_policy(is_strict, error, copy_of):
    settings = {
        "role_path": str(ROOT / "roles/provision"),
        "primacy_strict_inventory": is_strict,
        "primacy_backup": False,
        "primacy_copy_of": copy_of,
    }
    nearly_full = {"provision_node_policies": {"agent": {"Sid": "x" * 9680}}}

    play = Play({}, settings, {}, extra=nearly_full).run_role("provision", "policy_size")

    assert play.error == error


@pytest.mark.parametrize(
    ("inventory", "served", "error"),
    [
        (LOWERED, "67", "PoolsWouldShrink"),
        (LOWERED, "15", ""),
        (LOWERED, "", ""),
        (LOWERED | {"primacy_pool_connections": 30}, "67", ""),
        (LOWERED | {"primacy_strict_inventory": True}, "67", ""),
        (LENIENT, "67", ""),
        ({"postgresql_max_connections": 60}, "67", ""),
    ],
)
def test_the_strict_default_alone_does_not_restart_pgpool(inventory, served, error):
    nodes = ["db1", "db2"]
    modules = {"read_pgpool": {"result": served and f"port = 9999\nnum_init_children = {served}\n"}}
    play = Play({"db": nodes}, inventory, modules, host_variables=dict.fromkeys(nodes, inventory))

    assert play.run_role("pgpool", "compare", "db").error == error


@pytest.mark.guard
@pytest.mark.parametrize(
    ("inventory", "node", "error"),
    [
        ({}, {"backup": {}}, "BackupsDiffer"),
        ({}, {"backup": {"repo1-s3-bucket": "shop"}}, ""),
        ({}, None, ""),
        ({"primacy_backup": False}, {"backup": {}}, ""),
        ({"primacy_backup": True}, {"backup": {}}, ""),
    ],
)
def test_the_default_alone_does_not_turn_a_running_clusters_backups_on(inventory, node, error):
    modules = {"read_node": {"result": node}}
    no_other_difference = {"primacy__problems": []}
    play = Play(
        {"db": ["db1"]}, inventory, modules, host_variables={"db1": inventory}, extra=no_other_difference
    )

    assert play.run_role("primacy", "compare_node", "db").error == error
