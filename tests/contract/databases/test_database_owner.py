"""A database's owner gains nothing through our privileged sessions, and cannot make them fail."""

from __future__ import annotations

import json
import sys
from collections.abc import Iterator
from dataclasses import replace
from types import SimpleNamespace
from typing import Any

import pytest
import yaml

from failover_agent.adapters.postgres.access import session
from failover_agent.errors import LedgerFailed, RestoreFailed
from primacy.cli.commands.bundle import collect
from primacy.cli.commands.migrate import generations
from primacy.node import last_commits
from primacy.node.backup.markers import READ, RestoreMarkers
from primacy.node.backup.restore import in_place
from primacy.node.backup.restore.new_cluster import NewCluster, Request
from primacy.node.backup.runner import BackupRunner
from primacy.node.backup.settings import Settings
from primacy.node.ctl.doctor import unprotected_commits
from primacy.node.migrate.server import Server as Migrated
from primacy.node.rotation import logins
from primacy.node.rotation.settings import Settings as RotationSettings
from primacy_base.hosts import collations, plain_server
from rehearsal.waiting import wait_for
from tests.contract.archived_server import CLUSTER
from tests.contract.databases.owned_server import Owned, owned, planted, task
from tests.support.postgres_plan import PLAN
from tests.support.postgres_versions import major_version
from tests.unit.roles.programs import ROLES

__all__ = ["owned", "planted"]
pytestmark = [pytest.mark.lab, pytest.mark.slow]

Json = dict[str, Any]
PERMITTED: Any = SimpleNamespace(
    why_stop=lambda **_: "", term=0, node="db1", has_marks=False, marked_until={}
)
EXTENSIONS = "SELECT extname, extnamespace::regnamespace::text FROM pg_extension"
# It works for clients, whose search_path has its table.
AUDIT = """
CREATE TABLE public.history (tag text);
CREATE FUNCTION public.audit() RETURNS event_trigger LANGUAGE plpgsql
  AS 'BEGIN INSERT INTO history VALUES (tg_tag); END';
CREATE EVENT TRIGGER audit ON ddl_command_end EXECUTE FUNCTION public.audit()
"""
NO_AUDIT = "DROP EVENT TRIGGER audit; DROP FUNCTION public.audit; DROP TABLE public.history"


def backups(owned: Owned) -> Settings:
    place = str(owned.place)
    return Settings(CLUSTER, 7, config=str(owned.server.config), state_dir=place, postgres_socket=place)


def version(owned: Owned) -> int:
    return major_version(owned.server.bin_dir)


def results(owned: Owned, roles: dict[str, list[Json]], **given: Any) -> Json:
    """Run tasks of roles, and return what each has registered."""
    names = [one["register"] for tasks in roles.values() for one in tasks]
    content = "{{ {" + ", ".join(f"'{name}': {name}" for name in names) + "} | to_json }}"
    save = {"ansible.builtin.copy": {"content": content, "dest": str(owned.place / "results.json")}}
    owned.play({"tasks": [*(owned.role(name, *tasks) for name, tasks in roles.items()), save]}, **given)
    return dict(json.loads((owned.place / "results.json").read_text()))


@pytest.fixture
def latin_name(owned: Owned) -> Iterator[None]:
    """A database whose name is stored in LATIN1, and one whose name in WIN1250 resembles UTF-8."""
    owned.sql("CREATE DATABASE czech TEMPLATE template0 ENCODING WIN1250 LOCALE 'C'")
    owned.sql('CREATE DATABASE "TOMÁŠ"', "czech")
    owned.sql("CREATE DATABASE latin TEMPLATE template0 ENCODING LATIN1 LOCALE 'C'")
    owned.sql("CREATE DATABASE bücher", "latin")
    yield
    owned.sql("DROP DATABASE bücher", "latin")
    owned.sql("DROP DATABASE latin")
    owned.sql('DROP DATABASE "TOMÁŠ"', "czech")
    owned.sql("DROP DATABASE czech")


def test_the_declared_objects_are_created_where_they_belong_once(owned: Owned, latin_name: None) -> None:
    plays = yaml.safe_load((ROLES.parent / "playbooks/internal/objects.yml").read_text())
    (play,) = (one for one in plays if "module_defaults" in one)
    objects = owned.role(
        "postgresql", {"ansible.builtin.import_tasks": str(ROLES / "postgresql/tasks/objects.yml")}
    )
    play["tasks"] = [*play["tasks"][:2], objects]
    owned.sql("CREATE SCHEMA extra", "shop", "app")
    owned.sql(AUDIT, "shop")
    declared = {
        "postgresql_version": version(owned),
        "postgresql_roles": [{"name": "report", "attributes": "VALID UNTIL '2099-01-01'"}],
        "postgresql_databases": [{"name": "shop", "owner": "app"}],
        "postgresql_extensions": [
            {"name": "pg_trgm", "database": "shop"},
            {"name": "hstore", "database": "shop", "schema": "extra"},
            {"name": "aws_s3", "database": "shop"},
            {"name": "fixed", "database": "shop"},
        ],
        "primacy_has_aws_s3": True,
        "primacy_s3_roles": ["report"],
        "primacy_pool_watch_roles": [],
        "primacy_pooler": "pgpool",
        "pgpool_readers": ["reader"],
        "pgpool_split_roles": ["report"],
    }

    assert "changed=0" in owned.play(play, **declared | {"postgresql_extensions": [], "postgresql_roles": []})
    assert "changed=1" in owned.play(play, "--check", **declared)
    assert "SettingHarmsPooledSessions" in owned.play(play, **declared)
    owned.sql("SET search_path = pg_catalog, public; COMMENT ON SERVER aws_s3 IS NULL", "shop")  # revision 1
    assert "changed=1" in owned.play(play, **declared)  # its update, and the grants on its new functions
    assert "changed=0" in owned.play(play, **declared)
    owned.sql(NO_AUDIT, "shop")

    assert dict(owned.sql(EXTENSIONS, "shop")) == {
        "plpgsql": "pg_catalog",
        "pg_trgm": "public",
        "hstore": "extra",
        "aws_s3": "public",
        "aws_commons": "public",
        "fixed": "its_own",
    }
    report = "rolvaliduntil = '2099-01-01 +09', has_schema_privilege(oid, 'aws_s3', 'USAGE')"
    assert owned.sql(f"SELECT {report} FROM pg_roles WHERE rolname = 'report'", "shop") == [(True, True)]  # noqa: S608


def test_declared_settings_schemas_and_access(owned: Owned, latin_name: None) -> None:
    objects = {"ansible.builtin.import_tasks": str(ROLES / "postgresql/tasks/objects.yml")}
    play = {"tasks": [owned.role("postgresql", objects)]}
    owned.sql("CREATE TABLE public.orders AS SELECT 1 AS id", "shop", "app")
    owned.sql(AUDIT, "shop")
    access = [
        {"database": "shop", "level": "read-only"},
        {"database": "shop", "schema": "notes", "level": "read-write"},
    ]
    analyst = {"name": "analyst", "attributes": "LOGIN"}
    declared = {
        "postgresql_version": version(owned),
        "postgresql_roles": [analyst | {"settings": {"TimeZone": "UTC"}, "access": access}],
        "postgresql_databases": [{"name": "shop", "owner": "app", "schemas": ["notes"]}],
        "primacy_pool_watch_roles": [],
    }
    may_read = "SELECT has_table_privilege('analyst', 'public.orders', 'SELECT')"

    assert "changed=1" in owned.play(play, **declared)
    assert "changed=0" in owned.play(play, **declared)
    assert owned.sql("TABLE public.orders", "shop", "analyst") == [(1,)]
    assert "changed=1" in owned.play(play, **declared | {"postgresql_roles": [analyst]})
    assert owned.sql(may_read, "shop") == [(False,)]

    owned.sql("ALTER ROLE analyst SET TimeZone = 'UTC'; ALTER ROLE analyst SET search_path = x")
    found = results(
        owned, {"postgresql": [task("postgresql/tasks/plan.yml", "postgresql__planned")]}, **declared
    )
    drift = found["postgresql__planned"]["query_result"][0]["drift"]
    owned.sql(f"{NO_AUDIT}; DROP TABLE public.orders; DROP SCHEMA notes", "shop")
    owned.sql("DROP ROLE analyst, analyst_declared")
    assert [one["attribute"] for one in drift if one["object"] == "role analyst"] == ["search_path"]


def test_the_tasks_of_site_yml(owned: Owned) -> None:
    agent = owned.place / "etc/failover-agent/agent.yml"
    agent.parent.mkdir(parents=True)
    agent.write_text("postgres:\n  data_dir: /old\n")
    read_node = task("primacy/tasks/compare_node.yml", "primacy__node")
    read_node["primacy.primacy.host_program"]["arguments"]["root"] = str(owned.place)
    lookup = task("pgbouncer/tasks/passwords.yml", "pgbouncer__nodes") | {"loop": ["localhost"]}
    roles = {
        "primacy": [read_node],
        "adopt": [task("adopt/tasks/main.yml", "adopt__inspected")],
        "postgresql": [task("postgresql/tasks/require_certificates.yml", "postgresql__offers")],
        "backup": [task("backup/tasks/due.yml", "backup__due")],
        "monitor": [task("monitor/tasks/role.yml", "monitor__role")],
        "exporters": [task("exporters/tasks/start.yml", "exporters__role")],
        "pgbouncer": [lookup],
    }
    # The exporter's login has no options, and so depends on these being unset.
    owned.sql("ALTER DATABASE postgres RESET local_preload_libraries")
    owned.sql(AUDIT)

    found = results(
        owned,
        roles,
        postgresql_version=version(owned),
        postgresql_port=5432,
        postgresql__bin_dir=str(owned.server.bin_dir),
        adopt__path=str(owned.place / "old"),
        adopt__bin_dir=str(owned.server.bin_dir),
        pgbouncer__password="secret",
    )

    owned.sql(NO_AUDIT)
    assert not {"datfrozenxid", "datminmxid"} & found["primacy__node"]["result"]["databases"]["shop"].keys()
    adopted = found["adopt__inspected"]["result"]["settings"]
    assert (adopted["search_path"], adopted["TimeZone"]) == ("sales, public", "Asia/Tokyo")
    assert [found[name]["stdout"] for name in ("postgresql__offers", "backup__due")] == ["t", "f"]
    for name, role in (("monitor__role", "primacy_monitor"), ("exporters__role", "primacy_exporter")):
        assert found[name]["result"]["msg"].splitlines()[0] == f"role {role}: state: absent -> complete"
    assert owned.sql("SELECT to_regproc('primacy_verify.page_checksum') IS NOT NULL") == [(True,)]
    assert found["pgbouncer__nodes"]["results"][0]["changed"]
    scrape = owned.isolated(
        "psql", "-XAtU", "primacy_exporter", "postgres", "-c", "SELECT pg_is_in_recovery()"
    )
    assert scrape.stdout == "f\n"
    owned.sql("ALTER DATABASE postgres SET local_preload_libraries = missing", user="app")


def test_the_host_programs_of_site_yml(owned: Owned) -> None:
    owned.sql("""CREATE ROLE "o'brien ü" LOGIN PASSWORD 'x'; CREATE ROLE locked""")
    script = f"""
import json
from primacy_base.hosts import activate_settings, backups, read_objects
print(json.dumps([
    activate_settings.findings("/", "{owned.server.bin_dir}", 5432),
    backups.prepare(5432, dry=True)["archives"],
    read_objects.has_migration(5432),
    read_objects.locked_out(5432),
    list(read_objects.login_digests(5432, ["o'brien ü", "locked"])),
]))"""

    done = owned.isolated(sys.executable, "-c", script)

    owned.sql("""DROP ROLE "o'brien ü", locked""")
    assert done.returncode == 0, done.stderr
    findings, archives, has_migration, locked_out, logins = json.loads(done.stdout)
    assert [row for row in findings if ".service" not in row] == []  # systemctl is a stub
    assert (archives, has_migration, "locked" in locked_out, logins) == (True, False, True, ["o'brien ü"])


def test_the_tasks_of_update_remove_and_teardown(owned: Owned) -> None:
    hba = owned.place / "old/pg_hba.conf"
    hba.write_text("local all postgres trust\nhost all,replication all all reject\nlocal all all trust\n")
    # A whole step would change this machine's packages.
    step = "from primacy_base.hosts.update.services import Server\n"
    step += f"Server('{owned.server.bin_dir}', 5432).collations()"
    listed = owned.isolated(sys.executable, "-c", step)
    roles = {
        "remove": [
            task("remove/tasks/look.yml", "remove__inspection"),
            task("remove/tasks/primary.yml", "remove__after"),
            {"ansible.builtin.debug": {"msg": "{{ remove__backup }}"}, "register": "backup"},
        ],
        "teardown": [task("teardown/tasks/snapshot.yml", "teardown_shut_out")],
    }
    given = {"remove__archives": True}
    given |= {"remove__stanza": CLUSTER, "primacy_backup": True, "primacy_backup_window": ""}

    try:
        found = results(owned, roles, **given)
    finally:
        hba.write_text("local all all trust\n")
        owned.sql("SELECT pg_reload_conf()")

    assert (listed.returncode, found["teardown_shut_out"]["rc"]) == (0, 0), (listed.stderr, found)
    for name in ("remove__inspection", "remove__after"):
        assert json.loads(found[name]["stdout"])["server"] == "primary"
    script = plain_server.backup_program(**found["backup"]["msg"])
    script = script.replace("pgbackrest ", f"pgbackrest --config={owned.server.config} ")
    assert (
        "backup command end: completed"
        in owned.isolated(
            "runuser", "-u", "postgres", "--", "env", "PGBACKREST_LOG_LEVEL_CONSOLE=info", "sh", "-c", script
        ).stdout
    )


def test_backups_and_restores(owned: Owned) -> None:
    owned.sql("CREATE UNLOGGED TABLE public.cart AS SELECT 1 AS item", "shop", "app")
    runner, markers = BackupRunner(backups(owned), PERMITTED), RestoreMarkers(backups(owned))

    runner.check()
    runner.backup("incr")
    owned.sql(AUDIT)
    markers.insert()
    owned.sql(NO_AUDIT)

    assert len(markers.rows()) == 1
    assert "cart" in in_place.warnings(backups(owned))[0]
    assert len(restore_test(owned, "copy")["ledger"].splitlines()) == 1
    markers.drop()


def test_archiving_is_proven_only_by_a_segment_that_followed_the_settings(owned: Owned) -> None:
    settings = owned.place / "backup.json"
    settings.write_text(json.dumps({"stanza": CLUSTER, "config": str(owned.server.config)}))
    script = f"""
from pathlib import Path
from primacy_base.hosts import backups
print(backups.prepare(5432, dry=True, settings_file=Path("{settings}"))["changed"])"""

    def is_due() -> bool:
        return owned.isolated(sys.executable, "-c", script).stdout.strip() != "False"

    for changed in (settings, owned.server.config):
        changed.touch()
        assert is_due()

        BackupRunner(backups(owned), PERMITTED).check()
        wait_for("the archiver's statistics", lambda: not is_due(), 30)


def test_a_copy_and_a_stop(owned: Owned) -> None:
    owned.sql("CREATE UNLOGGED TABLE public.visits ()", "shop", "app")
    BackupRunner(backups(owned), PERMITTED).check()
    where = (str(owned.server.bin_dir), str(owned.place / "masked"), str(owned.server.config), CLUSTER)
    request = Request(*where, {"time": "latest"}, is_copy=True, masking={"shop": "TRUNCATE visits"})
    plan = replace(PLAN, socket_dir=owned.place, version=version(owned))

    assert list(NewCluster(request).run()["masked"]["shop"]["changed"]) == ["public.visits"]
    assert last_commits.Primary(plan).value(last_commits.ARCHIVES)


def restore_test(owned: Owned, name: str) -> Json:
    owned.sql(f"SELECT pg_create_restore_point('{name}'), pg_switch_wal()")
    BackupRunner(backups(owned), PERMITTED).check()
    where = (str(owned.server.bin_dir), str(owned.place / name), str(owned.server.config), CLUSTER)
    return NewCluster(Request(*where, {"name": name}, proof={"ledger": READ, "limit_s": 60})).run()


def test_a_database_whose_name_is_not_utf8_stops_only_a_copy(owned: Owned, latin_name: None) -> None:
    plan = replace(PLAN, socket_dir=owned.place, port=5432, version=version(owned))
    where = (str(owned.server.bin_dir), str(owned.place / "refused"), str(owned.server.config), CLUSTER)
    RestoreMarkers(backups(owned)).insert()
    owned.sql(
        "CREATE SUBSCRIPTION äpfel CONNECTION 'host=/nowhere' PUBLICATION p WITH (connect = false)", "latin"
    )
    owned.sql("ALTER SUBSCRIPTION äpfel ENABLE", "latin")

    in_use = collations.read(5432, str(owned.server.bin_dir), str(owned.place))
    in_place.warnings(backups(owned))
    restored = restore_test(owned, "latin")
    RestoreMarkers(backups(owned)).drop()
    for change in ("DISABLE", "SET (slot_name = NONE)"):
        owned.sql(f"ALTER SUBSCRIPTION äpfel {change}", "latin")
    owned.sql("DROP SUBSCRIPTION äpfel", "latin")

    assert in_use["is_standby"] is False
    assert restored["subscriptions"] == [r"\344pfel in latin"]
    assert len(restored["ledger"].splitlines()) == 1
    assert unprotected_commits.outside(plan).not_seen == (r"TOM\301\212", r"b\374cher")
    with pytest.raises(RestoreFailed, match=r"b\\374cher"):
        NewCluster(Request(*where, {"time": "latest"}, is_copy=True)).run()


def test_markers_stay_out_of_a_schema_that_the_owner_created_first(owned: Owned) -> None:
    table = "primacy_backup.ledger (at timestamptz, lsn pg_lsn, xid bigint CHECK (public.trap()))"
    owned.sql(f"CREATE SCHEMA primacy_backup; CREATE TABLE {table}", user="app")
    markers = RestoreMarkers(backups(owned))

    with pytest.raises(LedgerFailed, match="does not belong to a superuser"):
        markers.insert()
    assert markers.rows() == []
    with pytest.raises(RestoreFailed, match="that a superuser owns"):
        restore_test(owned, "planted")
    owned.sql("ALTER SCHEMA primacy_backup OWNER TO postgres")
    with pytest.raises(LedgerFailed, match="does not belong to a superuser"):
        markers.insert()


def test_the_agent_rotation_and_migration(owned: Owned) -> None:
    plan = replace(PLAN, socket_dir=owned.place, port=5432, version=version(owned))
    rotation = RotationSettings((), "", (), (), postgres_socket=str(owned.place))
    migrated = Migrated("target", f"host={owned.place} user=postgres")
    query = "SELECT current_user::text FROM pg_roles WHERE rolname = 'app'"

    for connection in (
        session.connect(plan, "test", database="shop"),
        logins.connect(rotation),
        migrated.session("shop").connection,
    ):
        with connection:
            assert connection.execute(query).fetchall() == [("postgres",)]


def test_the_commands_bundle_and_migrate(owned: Owned, monkeypatch: pytest.MonkeyPatch) -> None:
    def run(_host: object, argv: list[str], stdin: str = "") -> Any:
        done = owned.isolated(*argv, stdin=stdin)
        return SimpleNamespace(ok=done.returncode == 0, stdout=done.stdout, stderr=done.stderr)

    node: Any = SimpleNamespace(name="db1", group="db", postgres_port=5432)
    cluster: Any = SimpleNamespace(run=run, nodes=[node])
    monkeypatch.setattr(generations, "require_primary", lambda *_: node)
    monkeypatch.setattr(generations, "progress", pytest.fail)
    monkeypatch.setattr(collect, "CONFIG", str(owned.place))
    (owned.place / "postgresql.conf").write_text("port = 5432\n")
    limits: Any = SimpleNamespace(hours=1, lines=1)
    (item,) = (one for one in collect.items(node, limits) if one.name.endswith("in-effect.conf"))
    owned.sql(f"CREATE ROLE {generations.ROLE}")

    generations._close_role(cluster)
    in_effect = run(node, list(item.argv)).stdout.splitlines()

    assert owned.sql(f"SELECT to_regrole('{generations.ROLE}')") == [(None,)]
    assert {"search_path = 'sales, public'", "TimeZone = 'Asia/Tokyo'"} <= set(in_effect)
    assert not [line for line in in_effect if line.startswith("lock_timeout")]
