"""Playbooks draw the right conclusions from what their tasks have registered."""

import json
from typing import Any

import pytest

from primacy_base.inventory import results


def status(primary: str, **fields: bool) -> str:
    members = [
        {"name": name, "state": "running" if name == primary else "streaming"} for name in ("db1", "db2")
    ]
    return json.dumps({"members": members, **fields})


@pytest.mark.parametrize(
    ("statuses", "primaries"),
    [
        ([status("db1"), status("db1")], ["db1"]),
        ([status("db1"), status("db2")], ["db1", "db2"]),
        ([None, status("db1")], []),
        (["the agent does not answer", status("db2", clients=True)], ["db2"]),
        ([status("db1", clients=False), ""], []),
    ],
)
def test_only_a_nodes_own_word_makes_it_primary(statuses: list[str | None], primaries: list[str]) -> None:
    assert results.primaries_with_clients(["db1", "db2"], statuses) == primaries


@pytest.mark.parametrize(("users", "end"), [("abc", "a, b, c."), ("abcd", "a, b, c and others.")])
def test_a_kept_resource_names_three_of_its_users(users: str, end: str) -> None:
    kept = [{"kind": "VPC", "id": "vpc-1", "needed_by": list(users)}]

    line, hint = results.kept_network_lines({"kept": kept, "left_by": []})

    assert line.endswith(end)
    assert hint.startswith("HINT")


def test_a_network_left_by_another_cluster_names_only_that_cluster() -> None:
    (line,) = results.kept_network_lines({"kept": [], "left_by": ["shop"]})

    assert "'shop'" in line


def test_packages_differ_only_if_both_nodes_get_them_for_the_same_release() -> None:
    def found(release: str, **versions: str) -> dict[str, Any]:
        return {"release": release, "packages": {name: {"version": one} for name, one in versions.items()}}

    hostvars = {
        "db2": {"update__found": found("13", libc="2", curl="1", vim="9")},
        "db3": {"update__found": found("12", libc="0")},
        "db4": {},
    }

    assert results.differing_packages(found("13", libc="1", curl="1"), list(hostvars), hostvars) == [
        "db2 would get libc 1 and 2"
    ]


@pytest.mark.parametrize(
    ("recorded", "changed", "identifiers"),
    [
        ("11", {}, ["11", "22"]),
        (None, {"generation": 1}, ["22"]),
        ("11", {"generation": 2}, ["11"]),
        ("11", {"bucket": "other"}, ["11"]),
        (None, {"cluster": "other"}, []),
    ],
)
def test_a_restored_cluster_continues_only_the_repository_that_it_reads(
    recorded: str | None, changed: dict[str, Any], identifiers: list[str]
) -> None:
    repository = {"bucket": "backups", "cluster": "shop"}
    restored = repository | {"generation": 0, "system_identifier": "22"} | changed

    assert results.own_system_identifiers(recorded, restored, repository) == identifiers


def tables(main_state: str, own_state: str) -> list[dict[str, Any]]:
    def routes(state: str) -> list[dict[str, str]]:
        endpoint = {"destination_prefix_list_id": "pl-1", "state": "active"}
        return [endpoint, {"destination_cidr_block": "0.0.0.0/0", "state": state}]

    own = [{"main": False, "subnet_id": "subnet-b"}]
    return [
        {"id": "rtb-main", "associations": [{"main": True}], "routes": routes(main_state)},
        {"id": "rtb-own", "associations": own, "routes": routes(own_state)},
    ]


@pytest.mark.parametrize(
    ("main_state", "own_state", "zones"),
    [("active", "active", ["a", "b"]), ("active", "blackhole", ["a"]), ("blackhole", "active", ["b"])],
)
def test_a_zone_is_routed_by_its_subnets_table_or_else_by_the_main_one(
    main_state: str, own_state: str, zones: list[str]
) -> None:
    found = tables(main_state, own_state)

    assert results.zones_with_default_route(found, ["a", "b"], ["subnet-a", "subnet-b"]) == zones


def test_no_zone_is_routed_before_its_subnet_exists() -> None:
    assert results.zones_with_default_route(tables("active", "active"), ["a", "b"], []) == []
