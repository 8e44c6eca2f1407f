"""The generation, the bootstrap token, and the other values that roles derive from the inventory."""

import json
from pathlib import Path

import pytest

from primacy_base.inventory import derived


def read(path, **_):
    return Path(path).read_text()


@pytest.mark.parametrize(
    ("host", "has_data", "generation", "adopt_host", "token"),
    [
        ("db1", False, 1, "", "secret"),
        ("db1", False, 1, None, "secret"),
        ("db1", True, 1, "", ""),
        ("db1", False, 1, "db1", "adopt 7001 secret"),
        ("db2", False, 1, "db1", ""),
        ("db1", True, 1, "db1", ""),
        ("db201", False, 2, "db1", "secret"),
        ("db201", True, 2, "", ""),
    ],
)
def test_initdb_is_permitted_only_where_no_data_exists(
    tmp_path, host, has_data, generation, adopt_host, token
):
    (tmp_path / "bootstrap-token").write_text("secret")
    (tmp_path / "adopting").write_text("7001")
    facts = {"has_data": has_data, "generation": generation, "adopt_host": adopt_host}

    assert derived.bootstrap_token(host, str(tmp_path), **facts, read=read) == token


def test_the_generation_is_that_of_the_nodes_then_the_one_being_built_then_the_recorded_one(tmp_path):
    hostvars = {"db1": {}, "db401": {"ec2_tags": {"primacy:generation": "4"}}}
    (tmp_path / "generations").mkdir()
    (tmp_path / "generations/current").write_text("2")

    def generation(nodes, building=None):
        tags = [hostvars[node].get("ec2_tags", {}) for node in nodes]
        return derived.generation(tags, building, str(tmp_path), read=read)

    assert generation([]) == 1, "no cluster is recorded"
    (tmp_path / "system-identifier").touch()
    assert [generation(["db401"], "3"), generation(["db1"]), generation([], "3"), generation([])] == [
        4,
        1,
        3,
        2,
    ]


def test_restore_command_falls_back_on_the_archive_of_the_partner():
    alone, paired = derived.backup_commands("shop", {}), derived.backup_commands("shop", {"stanza": "far"})

    assert alone == {
        "archive": 'timeout --foreground -k 5 300 pgbackrest --stanza=shop archive-push "%p"',
        "restore": 'timeout --foreground -k 5 120 pgbackrest --stanza=shop archive-get %f "%p"',
    }
    fallback = alone["restore"].replace("--stanza=shop", "--config=/etc/pgbackrest-partner.conf --stanza=far")
    assert paired == alone | {"restore": f"{alone['restore']} || {fallback}"}


def test_rotation_covers_every_pooler_and_shared_role_but_no_delayed_standby():
    roles = [{"name": name, "logins": [], "rotate_days": 30} for name in ("app", "local")]
    own = {"cluster": "shop", "region": "r1", "address": "10.0.0.1", "postgres_port": 5432}
    own["replay_delays"] = {"db1": 0, "db2": 60}
    endpoints = [{"name": "writer"}, {"name": "pool", "target": "pool", "vip": "a,b", "port": "9999"}]
    pair = {"cluster": "far", "region": "r2", "rotated_roles": ["app"]}

    settings = derived.rotation_settings(roles, own, pair, endpoints, {"secretsmanager": None})

    assert [(one["host"], one["port"]) for one in settings["endpoints"]] == [
        ("10.0.0.1", 5432),
        ("a", 9999),
        ("b", 9999),
    ]
    assert [(role["secret"], role.get("partner_secret")) for role in settings["roles"]] == [
        ("primacy/shop/roles/app", "primacy/far/roles/app"),
        ("primacy/shop/roles/local", None),
    ]
    assert (settings["standbys"], settings["endpoint_url"], settings["partner_region"]) == (["db1"], "", "r2")
    assert "partner_region" not in derived.rotation_settings(roles, own, {}, endpoints, {})


STREAMS, COPIES = ([json.dumps({"partner": {"streaming": value}})] for value in (True, False))


@pytest.mark.parametrize(
    ("given", "step"),
    [
        ({"state": "detached", "silence": "timeout"}, "NextStep: the pair is detached."),
        ({"silence": "timeout", "is_awaited": True}, "NextStep: the region of far does not answer"),
        ({"is_awaited": True, "has_nodes": False}, "NextStep: this cluster is empty until far"),
        ({"has_nodes": False, "is_unattached": True}, "NextStep: far has no nodes yet."),
        ({"state": "detached", "attached": STREAMS}, "NextApply: far is attached, and streams."),
        ({"attached": COPIES, "is_unattached": True}, "NextApply: far is attached, and copies the database."),
        ({"is_unattached": True, "is_behind": True}, "NextStep: no agent of far answers"),
        ({"is_behind": True}, "NextApply: far has yet to apply"),
        ({}, ""),
    ],
)
def test_the_first_thing_that_a_pair_lacks_is_its_next_step(given, step):
    facts = {
        "state": "writer",
        "attached": [],
        "is_awaited": False,
        "has_nodes": True,
        "is_unattached": False,
    }
    facts |= given
    found = {"silence": facts.pop("silence", ""), "is_behind": facts.pop("is_behind", False)}

    text = derived.partner_next_step("far", found=found, **facts)

    assert text.startswith(step)
    assert bool(text) == bool(step)


@pytest.mark.parametrize(("generation", "nodes"), [(1, ["db2", "db201"]), (3, ["db302", "db301"])])
def test_an_endpoints_nodes_are_those_of_the_same_number_in_a_later_generation(generation, nodes):
    endpoints = [{"name": "writer"}, {"name": "reports", "nodes": ["db2", "db201"]}]

    assert derived.generation_endpoints(endpoints, generation) == [
        endpoints[0],
        endpoints[1] | {"nodes": nodes},
    ]


def test_tags_become_text_and_booleans_keep_yamls_spelling() -> None:
    assert derived.tag_texts({"pci": True, 7: 1, "team": "True"}) == {"pci": "true", "7": "1", "team": "True"}
