"""What speaks against making a server's data a cluster's first: from a sound whole, one thing changed."""

from __future__ import annotations

from typing import Any

import pytest

from primacy_base.hosts import inspect_server as program

WISH = {
    "path": "/data",
    "version": 17,
    "extension_packages": [],
    "locales": [],
    "writable_paths": ["/srv/postgresql"],
    "begun": False,
    "stop": True,
}
DATA = {
    "path": "/data",
    "version": "17",
    "readable": True,
    "system_identifier": "7431",
    "wal_level": "replica",
    "wal_log_hints": False,
    "checksums": True,
    "standby": False,
    "tablespaces": [],
    "owner": "postgres",
}
RUN = {"pid": 7, "unit": "postgresql@17-main.service", "socket": "/run/postgresql"}
TOLD: dict[str, Any] = {"superuser": 1, "in_recovery": False, "logical_slots": [], "settings": {}}


def against(
    wish: dict[str, Any] | None = None,
    data: dict[str, Any] | None = None,
    told: dict[str, Any] | None = None,
    run: dict[str, Any] | None = RUN,
) -> list[str]:
    found = program.problems(
        WISH | (wish or {}), DATA | (data or {}), run, TOLD | (told or {}) if run else {}
    )
    assert all(each["remedy"] for each in found)
    return [each["what"] for each in found]


def test_a_suitable_server_has_no_findings() -> None:
    assert against() == []


@pytest.mark.parametrize(
    ("changed", "named"),
    [
        ({"data": {"version": "15"}}, "15"),
        ({"data": {"readable": False}}, "control file"),
        ({"data": {"standby": True}}, "standby"),
        ({"told": {"in_recovery": True}}, "standby"),
        ({"data": {"wal_level": "minimal"}}, "minimal"),
        ({"data": {"checksums": False}}, "wal_log_hints"),
        ({"data": {"tablespaces": ["/fast"]}}, "/fast"),
        ({"data": {"owner": "pgsql"}}, "pgsql"),
        ({"told": {"superuser": 0}}, "superuser"),
        ({"told": {"logical_slots": ["cdc"]}}, "cdc"),
        ({"told": {"settings": {"shared_preload_libraries": "pg_cron"}}}, "pg_cron"),
        ({"told": {"locales": ["C", "de_DE.UTF-8"]}}, "de_DE.UTF-8"),
        ({"told": {"settings": {"lc_time": "en_US.UTF-8"}}}, "en_US.UTF-8"),
        ({"wish": {"stop": False}}, "postgresql@17-main.service"),
        ({"run": None}, "does not run"),
    ],
)
def test_each_obstacle_is_reported_as_one_finding(changed: dict[str, Any], named: str) -> None:
    (what,) = against(**changed)

    assert named in what


def test_wal_log_hints_replaces_checksums_and_declared_packages_allow_preloaded_libraries() -> None:
    assert against(data={"checksums": False, "wal_log_hints": True}) == []
    preloads = {"settings": {"shared_preload_libraries": "pg_cron"}}
    assert against(wish={"extension_packages": ["postgresql-17-cron"]}, told=preloads) == []


def test_a_locale_is_accepted_if_every_host_has_it_or_it_is_declared_in_any_spelling() -> None:
    told = {"locales": ["C.utf8", "POSIX", "de_DE.utf8"], "settings": {"lc_time": "de_DE.UTF-8"}}

    assert against(wish={"locales": ["de_DE.UTF-8"]}, told=told) == []
    assert against(wish={"locales": ["de_AT.UTF-8"]}, told=told) != []


def test_tablespaces_are_accepted_only_below_writable_paths() -> None:
    spaces = {"tablespaces": ["/srv/postgresql/fast", "/slow/archive"]}

    assert against(wish={"writable_paths": ["/srv/postgresql", "/slow"]}, data=spaces) == []
    (what,) = against(data=spaces)
    assert "/slow/archive" in what
    assert "/srv/postgresql/fast" not in what


def test_an_interrupted_adoption_may_continue_with_the_server_stopped() -> None:
    assert against(wish={"begun": True}, run=None) == []
    assert against(wish={"begun": True}, data={"version": "15"}, run=None) != []


def test_settings_are_carried_over_except_those_that_the_cluster_manages() -> None:
    theirs = {
        "work_mem": "7168",
        "shared_buffers": "131072",
        "port": "5432",
        "synchronous_standby_names": "old",
        "ssl_cert_file": "/etc/x",
        "max_wal_senders": "10",
        "max_replication_slots": "40",
    }

    assert program.carried(theirs, ["port"]) == {
        "max_replication_slots": "40",
        "shared_buffers": "131072",
        "work_mem": "7168",
    }
