"""A minor update names its versions, and finds the logical slots that the new one cannot serve."""

from __future__ import annotations

import shutil
from collections.abc import Callable
from dataclasses import replace
from functools import partial

import pytest

from primacy_base.common.errors import Failure
from primacy_base.common.psql import psql
from primacy_base.hosts.update import host, services, slots
from tests.contract.upgrade.linked_nodes import Node, create, node

pytestmark = [pytest.mark.lab, pytest.mark.slow]

Reach = Callable[[Node], services.Server]
SLOT = "SELECT pg_create_logical_replication_slot('{}', '{}');"


@pytest.fixture
def reach(monkeypatch: pytest.MonkeyPatch) -> Reach:
    def server_of(one: Node) -> services.Server:
        monkeypatch.setattr(services, "psql", partial(psql, socket_dir=one.place))
        return services.Server(str(one.plan.bin_dir), one.plan.port)

    return server_of


def start_with_plugin(server: Node) -> None:
    """Start a server that has a plugin `third_party`."""
    shutil.copy(f"{server.run('pg_config', '--pkglibdir')}/test_decoding.so", server.place / "third_party.so")
    server.plan.agent_config_file.write_text(f"dynamic_library_path = '$libdir:{server.place}'\n")
    create(server)


def test_the_check_agrees_with_the_server_on_which_plugins_it_can_use(reach: Reach) -> None:
    cdc = {"name": "cdc", "plugin": "third_party", "database": "postgres"}
    subscriber = {"name": "subscriber", "plugin": "pgoutput", "database": "postgres"}
    allow = f"ALTER DATABASE {{}} SET {slots.SETTING} = pgoutput, third_party"

    def is_refused(server: Node) -> bool:
        trial = "SELECT pg_create_logical_replication_slot('trial', 'third_party', true)"
        refused = not server.attempt("psql", "-c", trial).ok
        server.wait_for("NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = 'trial')")
        assert list(slots.problems(reach(server), [cdc, subscriber])) == (["cdc"] if refused else [])
        return refused

    with node(18, 18) as server:
        start_with_plugin(server)
        assert is_refused(server)
        server.sql(allow.format("template1"))
        assert is_refused(server)
        server.sql(allow.format("postgres"))
        assert not is_refused(server)

        server.sql(SLOT.format("cdc", "third_party") + SLOT.format("subscriber", "pgoutput"))
        assert slots.working(reach(server)) == [cdc, subscriber]
        (server.place / "third_party.so").unlink()
        assert is_refused(server)
        assert slots.working(reach(server)) == [subscriber]

        postgres = {"bin_dir": str(server.plan.bin_dir), "port": server.plan.port}
        request = host.Request("check_slots", False, "all", [], True, postgres, False, 0, 0, False)
        assert host.check_slots(replace(request, logical_slots=[subscriber])) == {"warning": ""}
        assert host.check_slots(replace(request, logical_slots=[cdc], accept_plugins=True))["warning"]
        with pytest.raises(Failure) as refusal:
            host.check_slots(replace(request, logical_slots=[cdc]))
        assert refusal.value.name == "OutputPluginUnusable"


def test_a_version_without_the_setting_allows_every_plugin(reach: Reach) -> None:
    with node(13, 13) as server:  # its last release is older than the setting
        start_with_plugin(server)
        server.sql(SLOT.format("cdc", "third_party"))

        assert [slot["name"] for slot in slots.working(reach(server))] == ["cdc"]


def test_the_plan_has_both_versions_and_the_release_notes(reach: Reach) -> None:
    with node(13, 13) as running:
        create(running)
        server = reach(running)

        def described(package: str, version: str) -> str:
            return host._minor_update(server, {package: {"installed": "13.23-1", "version": version}})

        assert described("postgresql-13", "13.25-1.pgdg13+1") == (
            "PostgreSQL from 13.23 to 13.25, release notes at https://www.postgresql.org/docs/release/13.25/"
        )
        assert described("postgresql-13", "13.23-2") == ""
        assert described("postgresql-17", "17.12-1") == ""
