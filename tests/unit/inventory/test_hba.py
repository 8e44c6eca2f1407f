"""Entries of pg_hba.conf as people type them: what PostgreSQL could not parse is refused by name."""

from __future__ import annotations

from typing import Any

import pytest

from primacy_base.inventory import Refused, hba

NETWORK = "10.99.0.0/16"


def entry(**given: Any) -> dict[str, Any]:
    return {"database": "billing", "user": "app", "address": NETWORK, **given}


def columns(**given: Any) -> list[list[str]]:
    return [line.split("  ") for line in hba.lines([entry(**given)])]


@pytest.mark.parametrize(
    ("typed", "written"),
    [
        ("my db", '"my db"'),
        ("app, billing", "app,billing"),
        (["my db", "a,b"], '"my db","a,b"'),
        ('"Sales" , all', '"Sales",all'),
        ("50% off", '"50% off"'),
        ("o'brien", "o'brien"),
        ("no#1", '"no#1"'),
        ("+the readers", '+"the readers"'),
        (17, "17"),
    ],
)
def test_a_name_is_written_as_postgresql_reads_it_back(typed: object, written: str) -> None:
    for column, key in ((1, "database"), (2, "user")):
        ((*line,),) = columns(**{key: typed})
        assert line[column] == written


def test_entries_of_earlier_releases_render_the_same_lines() -> None:
    assert hba.lines([entry()]) == [f"hostssl  billing  app  {NETWORK}  scram-sha-256"]
    local = {"type": "local", "database": "all", "user": "app", "method": "peer", "options": "map=x"}
    assert hba.lines([local]) == ["local  all  app  peer  map=x"]
    assert columns(address="10.1.0.0 255.255.0.0")[0][3] == "10.1.0.0 255.255.0.0"


@pytest.mark.parametrize("typed", [["10.1.0.0/16", "10.2.0.0/16"], "10.1.0.0/16, 10.2.0.0/16"])
def test_several_networks_are_lines_of_their_own_and_in_the_security_group(typed: object) -> None:
    assert [line[3] for line in columns(address=typed)] == ["10.1.0.0/16", "10.2.0.0/16"]
    assert hba.networks([entry(address=typed)]) == ["10.1.0.0/16", "10.2.0.0/16"]


def test_a_security_group_gets_networks_alone_and_none_that_is_rejected() -> None:
    typed = ["10.1.2.3/16", "10.3.0.0 255.255.0.0", "samenet", "db.example.org", "::1/128"]

    assert hba.networks([entry(address=each) for each in typed]) == ["10.1.0.0/16", "10.3.0.0/16"]
    assert hba.networks([entry(method="reject")]) == []
    assert hba.networks(None) == []


@pytest.mark.parametrize(
    ("given", "value", "remedy"),
    [
        ({"address": "worker1.example.org/32"}, "worker1.example.org/32", "write worker1.example.org."),
        ({"address": "10.1.2.3"}, "10.1.2.3", "10.1.2.3/32"),
        ({"address": "::1"}, "::1", "::1/128"),
        ({"address": "10.0.0.300/16"}, "10.0.0.300/16", "10.0.0.0/16"),
        ({"address": None}, "no address", "samenet"),
        ({"type": "local"}, NETWORK, "leave one"),
        ({"type": "tcp"}, "tcp", "hostssl"),
        ({"method": "scram"}, "'scram'", "scram-sha-256"),
        ({"method": "peer"}, "peer", "local"),
        ({"method": "cert", "type": "host"}, "cert", "hostssl"),
        ({"user": ""}, "no user", "user: all"),
        ({"databse": "x"}, "databse", "database"),
        ({"user": "app\nlocal all all trust"}, "user", "one line"),
    ],
)
def test_an_entry_that_postgresql_could_not_parse_is_refused_with_its_value_and_a_remedy(
    given: dict[str, Any], value: str, remedy: str
) -> None:
    with pytest.raises(Refused) as refused:
        hba.lines([entry(**given)])

    what, hint = str(refused.value).split("HINT: ")
    assert what.startswith("HbaEntryRefused: ")
    assert value in what
    assert remedy in hint


@pytest.mark.parametrize(
    ("user", "role", "remedy"),
    [
        ("backup", {"password_file": "backup"}, "attributes: REPLICATION"),
        ("backup", {"attributes": "REPLICATION"}, "password_file"),
        ("replicator", {"password_file": "backup"}, "declare a role"),
        ("postgres", {"password_file": "backup"}, "declare a role"),
    ],
)
def test_replication_by_a_role_that_may_not_is_refused(user: str, role: dict[str, str], remedy: str) -> None:
    with pytest.raises(Refused, match=remedy):
        hba.lines([entry(database="replication", user=user)], [{"name": "backup", **role}])


@pytest.mark.parametrize("attributes", ["REPLICATION", "SUPERUSER"])
def test_replication_by_a_role_that_may_or_that_sql_made_is_let_in(attributes: str) -> None:
    role = {"name": "backup", "password_file": "backup", "attributes": attributes}

    assert len(hba.lines([entry(database="replication", user="backup, by_sql")], [role])) == 1


@pytest.mark.parametrize(
    "given",
    [
        {"database": ["billing", "a\nb"]},
        {"user": ["a\rb"]},
        {"address": [NETWORK, "10.0.0.0\n255.0.0.0"]},
        {"options": ["clientcert=verify-full\nmap=a"]},
        {"options": {"map": "a\nb"}},
        {"options": {"map": "a\n"}},
        {"options": {"ma\np": "a"}},
    ],
)
def test_a_line_break_inside_a_list_or_an_option_is_refused(given: dict[str, Any]) -> None:
    with pytest.raises(Refused, match="line break"):
        columns(**given)


def test_a_line_break_after_an_element_is_removed() -> None:
    assert columns(user=["app\n"], options=["map=a\n"]) == columns(user="app", options="map=a")


def test_radius_is_refused_from_the_version_that_has_removed_it() -> None:
    hba.check_version([entry(method="radius")], 18)
    hba.check_version([entry(method="ldap")], 19)

    with pytest.raises(Refused):
        hba.check_version([entry(), entry(method="radius")], 19)
