"""An inventory that an earlier release accepted passes the checks of pools and policies."""

import pytest
from ansible.parsing.dataloader import DataLoader
from ansible.template import Templar
from tests.support.plays import ROOT, Play, load_collection

LOWERED = {"postgresql_settings": {"max_connections": 60}}


@pytest.mark.parametrize(
    ("settings", "error", "warns"),
    [
        ({}, "", False),
        (LOWERED, "", True),
        (LOWERED | {"primacy_pool_connections": 100}, "", True),
        (LOWERED | {"primacy_pool_connections": 181}, "PoolsDoNotFit", False),
        (LOWERED | {"primacy_strict_inventory": True}, "", False),
        (
            LOWERED | {"primacy_strict_inventory": True, "primacy_pool_connections": 99},
            "PoolsDoNotFit",
            False,
        ),
        ({"postgresql_settings": {"max_connections": 1000}, "primacy_pool_connections": 600}, "", False),
    ],
)
def test_pools_above_a_lowered_limit_are_refused_only_by_a_strict_inventory(settings, error, warns):
    play = Play({"db": ["db1", "db2"]}, settings, {}).run_role("preflight", "pooling")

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
        "primacy_copy_of": copy_of,
    }
    nearly_full = {"provision_node_policies": {"agent": {"Sid": "x" * 9680}}}

    play = Play({}, settings, {}, extra=nearly_full).run_role("provision", "policy_size")

    assert play.error == error
