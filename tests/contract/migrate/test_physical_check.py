"""`check --physical` names each trap before anything changes, and its remedy removes the finding."""

from __future__ import annotations

import json
import re
from collections.abc import Callable

import pytest
import yaml

from failover_agent import config, json_values
from primacy.node.migrate.errors import MigrationFailed
from primacy.node.migrate.physical import check, description, roles, survey
from primacy.node.upgrade.findings import Finding
from primacy_base.hosts import make_locales
from tests.contract.failover.test_agents import World, world
from tests.contract.namespaces import entered
from tests.contract.postgres_nodes import until

from .physical_source import PASSWORDS, Operator, Server, give_locale, servers

__all__ = ["servers", "world"]
pytestmark = pytest.mark.lab

Servers = tuple[Server, Server]


def on_a_node(
    operator: Operator, work: Callable[[check.Case], object], own_identifier: str = "", **changes: object
):
    settings = config.parse(yaml.safe_load(operator.world.configs["db1"].read_text()), where="db1")
    request = json_values.decode(survey.Request, operator.request(**changes))
    with entered(operator.world.nodes["db1"].namespace), survey.opened(request) as source:
        return work(check.Case(settings, request, source, survey.take(source), own_identifier))


def errors(operator: Operator, **changes: object) -> dict[str, Finding]:
    return {one.check: one for one in on_a_node(operator, check.check, **changes) if one.severity == "error"}


def reload(server: Server, hba: str) -> None:
    (server.data / "pg_hba.conf").write_text(hba)
    server.sql("SELECT pg_reload_conf()")


def test_every_trap_is_named_at_once_and_can_be_mended(world: World, servers: Servers) -> None:
    primary, standby = servers
    operator = Operator(world, servers)
    assert errors(operator) == {}
    assert errors(operator, own_identifier="1").keys() == {"cluster"}
    assert errors(Operator(world, (primary,))).keys() == {"standbys"}

    for statement in (
        "CREATE UNLOGGED TABLE cache ()",
        "SET password_encryption = md5; CREATE ROLE old LOGIN PASSWORD 'old'",
        "CREATE ROLE app LOGIN PASSWORD 'theirs'",
        "ALTER ROLE replicator PASSWORD 'theirs'",
        "SELECT pg_create_physical_replication_slot('of_a_stopped_standby')",
        "CREATE FUNCTION f() RETURNS int LANGUAGE c AS '$libdir/plpgsql',"
        " 'plpgsql_validator'; UPDATE pg_proc SET probin = '$libdir/absent' WHERE proname = 'f'",
        "ALTER SYSTEM SET wal_log_hints = off",
        "ALTER SYSTEM SET wal_level = logical",
        "ALTER SYSTEM SET max_wal_senders = 4",
        "ALTER SYSTEM SET hot_standby = off",
        "ALTER SYSTEM SET full_page_writes = off",
        "ALTER SYSTEM SET recovery_target_time = '2020-01-01'",
    ):
        primary.sql(statement)
    [(has_checksums,)] = primary.sql("SELECT current_setting('data_checksums')::bool")
    (primary.data / "patroni.dynamic.json").write_text('{"pause": true}')
    primary.stop()
    primary.start()
    primary.sql("SELECT pg_create_logical_replication_slot('feed', 'pgoutput')")
    primary.sql("SELECT pg_create_physical_replication_slot('db2')")
    standby.sql("ALTER SYSTEM SET primary_conninfo = 'host=10.9.1.2 user=client sslmode=verify-full'")
    reload(standby, "local all all trust\nhostssl all postgres all scram-sha-256\n")
    declared = {"declared_roles": {"app": ("app", "the inventory's")}, "declared_owners": {"postgres": "app"}}
    before = primary.sql("SELECT count(*) FROM pg_authid")

    found = errors(operator, **declared)

    assert found.keys() == {
        *("unlogged", "md5", "passwords", "roles", "standbys", "extensions", "senders", "slot", "patroni"),
        *(
            "logical_slots",
            "names",
            "hba",
            "owners",
            "hot_standby",
            "reverse",
            "full_page_writes",
            "recovery_target",
            *([] if has_checksums else ["hints"]),
        ),
    }
    assert primary.sql("SELECT count(*) FROM pg_authid") == before
    assert "/secrets/passwords/replicator" in found["roles"].hint
    assert not any(secret in str(found) for secret in (*PASSWORDS.values(), "the inventory's"))
    assert errors(operator, ignore=check.IGNORABLE, **declared).keys() == found.keys() - set(check.IGNORABLE)

    lines = "\n".join(found["hba"].hint.splitlines()[1:])
    lines = lines.replace("10.9.0.1/", "10.9.1.1/")  # here, db1 has a second interface towards the source
    reload(standby, f"{lines}\nlocal all all trust\nhostssl all postgres all scram-sha-256\n")
    until(lambda: "hba" not in errors(operator), 30)


def test_a_dictionary_whose_file_this_node_lacks_is_refused(world: World, servers: Servers) -> None:
    primary, _ = servers
    operator = Operator(world, servers)
    primary.sql(
        "CREATE TEXT SEARCH DICTIONARY d (TEMPLATE = thesaurus, DictFile = thesaurus_sample,"
        " Dictionary = english_stem)"
    )
    assert errors(operator) == {}

    primary.sql("UPDATE pg_ts_dict SET dictinitoption = replace(dictinitoption, '_sample', '_of_the_shop')")
    assert errors(operator).keys() == {"dictionaries"}


@pytest.mark.parametrize("key", ["permanent_slots", "permanent_replication_slots"])
def test_patronis_older_names_for_slots_are_refused(world: World, servers: Servers, key: str) -> None:
    """Patroni reads `slots` only if they are empty."""
    declared = {"slots": {"primacy_move_in": {"type": "physical"}}, key: {"other": {"type": "physical"}}}
    (servers[0].data / "patroni.dynamic.json").write_text(json.dumps(declared))

    assert f"--set {key}=null" in errors(Operator(world, servers))["patroni"].hint


def test_a_source_that_this_node_could_not_run_is_named(world: World, servers: Servers) -> None:
    def check_another_source(case: check.Case) -> dict[str, str]:
        found = case.survey
        found.servers[found.primary]["version"] = "PostgreSQL 12.1 on s390x-ibm-linux-gnu"
        found.servers[found.primary]["settings"]["server_version_num"] = "120001"
        found.servers[found.primary]["settings"].update(wal_level="minimal", synchronous_standby_names="*")
        found.cluster.update(tablespaces=["/of/the/source"], bytes=1 << 60)
        found.cluster["configured"]["shared_preload_libraries"] = "repmgr, absent"
        found.collations.append(
            {"what": "x", "provider": "c", "locale": "no_SUCH", "version": "2.17", "recorded": None}
        )
        return {one.check: one.object for one in check.check(case) if one.severity == "error"}

    named = on_a_node(Operator(world, servers), check_another_source)

    assert named.keys() == {"version", "architecture", "tablespaces", "disk", "extensions"} | {
        *("wal_level", "synchronous"),
        *(["locale"] if make_locales.SUPPORTED.exists() else []),
    }
    assert named["extensions"] == "library absent"


@pytest.mark.parametrize(("dynamic", "is_refused"), [("{}", True), ('{"synchronous_mode": true}', False)])
def test_a_wildcard_for_the_synchronous_standby_is_refused_unless_patroni_manages_it(
    world: World, servers: Servers, dynamic: str, is_refused: bool
) -> None:
    primary, _ = servers
    (primary.data / "patroni.dynamic.json").write_text(dynamic)
    primary.sql("ALTER SYSTEM SET synchronous_standby_names = '*'")
    primary.sql("SELECT pg_reload_conf()")
    until(lambda: primary.sql("SHOW synchronous_standby_names") == [("*",)])

    assert ("synchronous" in errors(Operator(world, servers))) == is_refused


def test_a_healthy_source_passes_in_another_language_and_with_a_slot_that_only_a_standby_uses(
    world: World, servers: Servers
) -> None:
    primary, standby = servers
    give_locale(servers, "de_DE.UTF-8", like="de_DE")
    for server in servers:
        server.sql("ALTER SYSTEM SET lc_messages = 'de_DE.UTF-8'")
        server.sql("SELECT pg_reload_conf()")
        server.sql("SELECT pg_create_physical_replication_slot('cascading', true)")
    standby.shell("mkdir wal; pg_receivewal -U replicator -S cascading -D wal -n >/dev/null 2>&1 &")
    until(lambda: standby.sql("SELECT state FROM pg_stat_replication") == [("streaming",)])

    def named(case: check.Case) -> list[str]:
        return [one.object for one in check.check(case) if one.severity == "error"]

    assert on_a_node(Operator(world, servers), named) == ["standby pg_receivewal"]

    standby.sql("ALTER SYSTEM SET primary_conninfo = 'host=10.9.1.2 password=with blank'")
    standby.sql("SELECT pg_reload_conf()")
    primary.sql("CREATE UNLOGGED TABLE cache (id serial)")
    found = errors(Operator(world, servers))
    assert ("blank" in str(found), found["unlogged"].object) == (
        False,
        "unlogged tables postgres.public.cache",
    )


def test_a_source_that_is_not_one_primary_with_a_superuser_is_refused(world: World, servers: Servers) -> None:
    operator = Operator(world, servers)
    wrong_password = re.sub("password='.*' ", "password=hunter2 ", str(operator.request()["source"]))
    other_authority = (world.place / "ca.crt").read_text()
    for who, changes in (
        (Operator(world, servers[1:]), {}),
        (Operator(world, (servers[0], servers[0])), {}),
        (operator, {"source": f"host={servers[0].address} user=client"}),
        (operator, {"source": wrong_password}),
        (operator, {"source_ca": other_authority}),
    ):
        with pytest.raises(MigrationFailed) as refused:
            errors(who, **changes)
        assert (refused.value.name, "hunter2" in str(refused.value)) == ("BadSource", False)


def test_start_keeps_the_sources_passwords_and_carries_only_harmless_settings(
    world: World, servers: Servers
) -> None:
    primary, _ = servers
    operator = Operator(world, servers)
    stored = "SELECT rolpassword FROM pg_authid WHERE rolname = 'replicator'"
    before = primary.sql(stored)
    own = operator.request()["own_roles"] | {"primacy_pgbouncer": ("pgbouncer-auth", "of the pooler")}

    def prepare(case: check.Case) -> list[str]:
        return roles.prepare(case.request, case.source, case.survey)

    created = on_a_node(operator, prepare, own_roles=own)

    assert {"rewinder", "primacy_move_in", "primacy_monitor", "primacy_pgbouncer"} <= set(created)
    assert (on_a_node(operator, prepare, own_roles=own), primary.sql(stored), errors(operator)) == (
        [],
        before,
        {},
    )
    described = on_a_node(operator, lambda case: description.describe(case.request, case.source, case.survey))
    assert (described["settings"]["work_mem"], described["equal_settings"]["max_wal_senders"]) == (
        "5120",
        "10",
    )
    assert described["settings"].keys().isdisjoint({"archive_command", "fsync", "listen_addresses", "ssl"})
