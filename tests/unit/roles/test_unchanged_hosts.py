"""On a host that has everything, the roles call few modules, and only `file_set` and host programs."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

import pytest
from tests.support.plays import ROOT, Play

from primacy_base.hosts import base_system
from primacy_base.plan import results
from primacy_base.plan.differences import Difference

RELEASE = "/opt/failover-agent/releases/now"
NODE_PROGRAM = f"/{base_system.NODE_PROGRAM}"
FOUND = {
    "packages": [
        *("ca-certificates", "procps", "iproute2", "chrony", "python3-venv", "nftables", "conntrack"),
        *("pgpool2", "pgbouncer", "python3-psycopg"),
        *("prometheus-node-exporter", "prometheus-postgres-exporter"),
    ],
    "users": ["primacy_monitor", "primacy_exporter", "pgpool", "pgbouncer"],
    "paths": [f"{RELEASE}/.complete", NODE_PROGRAM],
}
WATCH = ["file_set", "verify_pooler"]
AGENT = ["file_set", "file_set", "file_set", "gate_rules", "file_set", "agent_restart_due"]


def calls(role: str, **found: list[str]) -> list[str]:
    play = played(role, {"result": {"found": FOUND | found}})
    assert play.error == ""
    return [call.name for call in play.calls if call.name not in ("assert", "meta")]


def played(role: str, live: dict[str, Any]) -> Play:
    variables = {
        "ansible_facts": {"distribution": "Debian", "distribution_major_version": "13"},
        "group_names": ["db"],
        "primacy_bootstrap_token": "",
        "postgresql__certificates": {},
        "failover_agent_restart": False,
        "pgpool_split_roles": [],
        "pool_watch_password_file": "",
    }
    modules: dict[str, Any] = {
        "settle_host": live,
        "build_wheel": {"result": {"release": "now"}},
        "command": {"stdout": "4.6.1-2" if role == "pgpool" else "", "stdout_lines": ["complete"]},
        "file_set": {"changed_paths": []},
        "read_pgbouncer": {"result": {"version": "1.24.1"}},
        "pgbouncer_auth": {"result": {"is_primary": True}},
    }
    facts: dict[str, Any] = {"db1": {"host_base__live": live}, "localhost": {"check_unknown_settings": []}}
    return Play({"db": ["db1"]}, variables, modules, host_variables=facts).run_role(role, hosts="db")


@pytest.mark.parametrize(
    ("role", "expected"),
    [
        ("host_base", ["file_set", "settle_host"]),
        ("failover_agent", ["build_wheel", *AGENT]),
        ("monitor", ["file_set", "prepare_monitor", "file_set"]),
        ("iam_login", []),
        ("pgpool", ["file_set", "file_set", *WATCH]),
        ("pgbouncer", ["read_pgbouncer", "pgbouncer_auth", "file_set", "file_set", "file_set", *WATCH]),
        ("exporters", ["file_set", "file_set", "prepare_exporter", "file_set", "verify_exporters"]),
    ],
)
def test_an_unchanged_role_makes_these_calls(role: str, expected: list[str]) -> None:
    assert calls(role) == expected


def test_a_missing_package_is_installed_and_the_host_inspected_again() -> None:
    assert calls("host_base", packages=["procps"]) == ["file_set", "settle_host", "apt", "settle_host"]


def test_whatever_installs_a_package_refreshes_old_lists_because_host_base_may_not_have() -> None:
    refreshing = ("update", "upgrade")  # with programs of their own
    files = [file for file in ROOT.glob("roles/*/tasks/*.yml") if file.parts[-3] not in refreshing]
    tasks = [(file, task) for file in files for task in re.split(r"(?m)^ *- name: ", file.read_text())]

    stale = [
        file
        for file, task in tasks
        if "builtin.apt:" in task and not re.search("cache_valid|update_cache", task)
    ]

    assert stale == []


@pytest.mark.parametrize("role", ["failover_agent", "pgpool", "pgbouncer", "exporters"])
def test_a_playbook_without_host_base_needs_no_mirror(role: str) -> None:
    def ages(live: dict[str, Any]) -> set[int]:
        return {call.arg("cache_valid_time") for call in played(role, live).called("apt")}

    assert ages({}) == {0}
    assert ages({"result": {"found": FOUND | {"packages": []}}}) == {3600}


def test_the_units_of_0_4_0_are_renamed_before_an_installed_release_is_activated() -> None:
    assert calls("failover_agent", paths=[f"{RELEASE}/.complete"]) == ["build_wheel", "command", *AGENT]


def test_the_link_in_a_release_of_0_4_0_is_not_taken_for_its_own_program(tmp_path: Path) -> None:
    program = tmp_path / base_system.NODE_PROGRAM
    program.parent.mkdir(parents=True)
    (tmp_path / "next").touch()
    program.symlink_to(tmp_path / "next")
    assert base_system.paths(tmp_path) == []

    (tmp_path / "next").replace(program)
    assert base_system.paths(tmp_path) == [NODE_PROGRAM]


def test_a_package_that_is_removed_or_open_to_autoremove_is_not_found(tmp_path: Path) -> None:
    states = {"a": "install ok installed", "b": "hold ok installed", "c": "deinstall ok config-files"}
    states |= {"auto": "install ok installed"}
    fields = "Version: 1\nArchitecture: all\nMaintainer: m\nDescription: d\n\n"
    for name in ("dpkg", "apt"):
        (tmp_path / "var/lib" / name).mkdir(parents=True)
    status = "".join(f"Package: {name}\nStatus: {state}\n{fields}" for name, state in states.items())
    (tmp_path / "var/lib/dpkg/status").write_text(status)
    marks = "Package: a\nAuto-Installed: 0\n\nPackage: auto\nArchitecture: all\nAuto-Installed: 1\n\n"
    (tmp_path / "var/lib/apt/extended_states").write_text(marks)

    assert base_system.packages(tmp_path) == {"packages": ["a", "b"], "held": ["b"]}


def test_the_system_differs_after_an_upgrade_of_debian(tmp_path: Path) -> None:
    other = base_system.system(tmp_path)
    (tmp_path / "etc").mkdir()
    (tmp_path / "etc/debian_version").write_text("13.1\n")

    assert base_system.system(tmp_path) == other | {"debian_version": "13.1"} != other


def test_the_plan_shows_the_changes_that_a_host_program_names() -> None:
    result = {"changed": True, "result": {"changed": True, "msg": "role r: state: absent -> complete"}}

    assert results.differences("host_program", {"name": "x"}, result) == [
        Difference("role r", "state", "absent", "complete")
    ]
