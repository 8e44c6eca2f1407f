"""After a restore of real servers the roles are the current ones, and logical replication skips nothing."""

from __future__ import annotations

import hashlib
import json
from dataclasses import replace

import psycopg
import pytest

from failover_agent.adapters.linux.clock import SystemClock
from failover_agent.adapters.linux.state_files import JsonStateFiles
from failover_agent.adapters.postgres.rebuild import after_restore
from failover_agent.errors import PostgresFailed
from failover_agent.journal import Journal
from failover_agent.runtime.saved_roles import SavedRoles
from primacy.node.backup.restore import in_place
from primacy.node.ctl.doctor import published_logins
from primacy.node.upgrade import carry_over as going_back
from tests.contract.postgres_nodes import all_received, empty_nodes, look, until
from tests.contract.restore.test_delayed_standby import follow
from tests.contract.restore.test_in_place import in_place_cluster
from tests.unit.core.test_election import ITEM

pytestmark = pytest.mark.lab

ODD = "o\"dd %s'; role"
AT_THE_TARGET = f"""
CREATE ROLE billing LOGIN PASSWORD 'leaked' SUPERUSER; CREATE ROLE app LOGIN PASSWORD 'original';
CREATE ROLE former LOGIN PASSWORD 'former'; CREATE ROLE expired LOGIN PASSWORD 'expired';
CREATE ROLE "{ODD.replace('"', '""')}" LOGIN PASSWORD 'odd'; GRANT pg_monitor TO billing;
CREATE ROLE same LOGIN PASSWORD 'same'; GRANT app TO same WITH ADMIN OPTION
"""
SINCE = f"""
ALTER ROLE billing PASSWORD 'new' NOSUPERUSER; REVOKE pg_monitor FROM billing; ALTER ROLE app NOLOGIN;
DROP ROLE former; ALTER ROLE expired VALID UNTIL '2020-01-01'; REVOKE ADMIN OPTION FOR app FROM same;
ALTER ROLE "{ODD.replace('"', '""')}" PASSWORD 'odder';
CREATE ROLE app_a LOGIN PASSWORD 'rotated' IN ROLE app; COMMENT ON ROLE app_a IS 'it''s 100% \\ ours';
ALTER ROLE app_a SET role = app; ALTER ROLE app_a IN DATABASE postgres SET search_path = "$user", "a, b"
"""
CURRENT = {"billing": "new", "app_a": "rotated", "same": "same", ODD: "odder"}
ENDED = {"billing": "leaked", "app": "original", "former": "former", "expired": "expired", ODD: "odd"}


def admitted(node, logins):
    def logs_in(user, password):
        try:
            psycopg.connect(
                host=str(node.plan.socket_dir), user=user, password=password, dbname="postgres"
            ).close()
        except psycopg.OperationalError:
            return False
        return True

    return {user for user, password in logins.items() if logs_in(user, password)}


def prepare(node):
    with node.plan.config_file.with_name("pg_hba.conf").open("a") as file:
        file.write("local all all scram-sha-256\n")
    with node.plan.config_file.open("a") as file:
        file.write("wal_level=logical\nlog_statement=all\n")


def restart(node):
    prepare(node)
    node.postgres.stop(20)
    node.postgres.start_primary()


def subscribe(node, publisher):
    """`node` subscribes to another cluster, and has a slot for a consumer of its own."""
    prepare(publisher)
    with publisher.plan.config_file.open("a") as file:
        file.write("archive_mode=off\n")
    publisher.postgres.init(lambda _: None)
    publisher.postgres.start_primary()
    publisher.sql("CREATE TABLE rows (what text); CREATE PUBLICATION news FOR TABLE rows")
    where = f"host={publisher.plan.socket_dir} user=postgres"
    node.sql(f"CREATE SUBSCRIPTION feed CONNECTION '{where}' PUBLICATION news WITH (copy_data = false)")
    node.sql("SELECT pg_create_logical_replication_slot('outgoing', 'pgoutput')")


def agent(node):
    """What a newly started agent knows."""
    return SavedRoles(JsonStateFiles(node.plan.state_dir), node.postgres, Journal(SystemClock().wall))


def named(findings, words):
    (finding,) = (one for one in findings if words in one)
    return finding.partition(": ")[2].partition(". ")[0]


def doctor(node, digests):
    found = published_logins.check(node.plan, list(published_logins.declared(digests)))
    return {error.object: error.value for error in found.errors}


@pytest.mark.slow
def test_in_place_the_current_logins_work_the_ended_ones_do_not_and_no_subscription_skips(tmp_path):
    with in_place_cluster() as cluster:
        db1, publisher = cluster.db1, cluster.db2
        restart(db1)
        db1.sql(AT_THE_TARGET)
        subscribe(db1, publisher)
        target = cluster.now()
        db1.sql(SINCE)
        db1.sql("CREATE SUBSCRIPTION young CONNECTION '' PUBLICATION news WITH (connect = false)")
        publisher.sql("INSERT INTO rows VALUES ('2 received after the target')")
        until(lambda: len(cluster.rows()) == 2)
        digests = tmp_path / "logins.json"
        verifiers = db1.sql("SELECT rolname, rolpassword FROM pg_authid WHERE rolname ~ '^(billing|app_a)'")
        digests.write_text(json.dumps({n: hashlib.sha256(v.encode()).hexdigest() for n, v in verifiers}))
        settings = replace(cluster.settings, postgres_socket=str(db1.plan.socket_dir))
        assert named(in_place.warnings(settings), "slots") == "outgoing"
        before, (left, _) = db1.postgres.current_roles(), db1.postgres.archive_all(60)
        agent(db1).read(left)
        order = cluster.order(target).but(step="ready", left=left)
        cluster.go_back(order)

        agent(db1).apply(order.but(restores_roles=True), "")
        assert admitted(db1, ENDED) == set(ENDED)
        assert "billing (password, NOSUPERUSER)" in named(agent(db1).saved["findings"], "differed")
        assert doctor(db1, digests) == {
            "role app_a": "it does not exist",
            "role billing": "its password was changed",
        }

        agent(db1).save({"key": left, "before": before})
        for _ in ("the agent dies", "and repeats it"):
            agent(db1).apply(order, "")

        assert (admitted(db1, CURRENT), admitted(db1, ENDED)) == (set(CURRENT), set())
        after, findings = db1.postgres.current_roles(), agent(db1).saved["findings"]
        assert after["memberships"] == before["memberships"]
        assert {name: after["roles"][name] for name in before["roles"]} == before["roles"]
        assert doctor(db1, digests) == {}
        assert [named(findings, words) for words in ("created", "dropped", "disabled", "ns are gone")] == [
            "app_a",
            "former",
            "feed in postgres",
            "young in postgres",
        ]
        assert (named(findings, "slots are gone"), len(findings)) == ("outgoing", 7)
        assert db1.sql("SELECT subenabled FROM pg_subscription") == [(False,)]
        assert cluster.rows() == ["1 in the backup"]
        until(lambda: not db1.sql("SELECT 1 FROM pg_stat_subscription WHERE pid IS NOT NULL"))
        assert "SCRAM-SHA-256$" not in (db1.plan.data_dir.parent / "log").read_text()


@pytest.mark.slow
def test_going_back_with_restore_roles_keeps_the_old_roles_and_names_the_differences():
    with empty_nodes() as (db1, db2):
        for node in (db1, db2):
            prepare(node)
        db1.postgres.init(lambda _: None)
        db1.postgres.start_primary()
        db1.sql(AT_THE_TARGET)
        follow(db2, "0")
        all_received(db2, db1)
        identifier = look(db2).system_identifier
        db2.postgres.stop(20)  # held back
        db1.sql(SINCE)

        upgraded = ITEM.but(system_identifier="of the new version")
        read = json.dumps(after_restore.current(db1.plan)).encode()
        going_back.store(db2.plan, upgraded, read, restores_roles=True)
        db2.postgres.start_standby("")
        db2.postgres.promote(60, SystemClock().now() + 60, above=1)
        agent(db2).apply(None, identifier)

        assert admitted(db2, ENDED) == set(ENDED)
        assert "billing (password, NOSUPERUSER)" in named(agent(db2).saved["findings"], "differed")


@pytest.mark.slow
def test_a_standby_with_older_data_gets_all_the_roles_or_stays_closed():
    with empty_nodes() as (db1, db2):
        for node in (db1, db2):
            prepare(node)
            with node.plan.config_file.open("a") as file:
                file.write("max_prepared_transactions=2\n")
        db1.postgres.init(lambda _: None)
        db1.postgres.start_primary()
        db1.sql(AT_THE_TARGET)
        db1.sql("BEGIN; ALTER ROLE same CREATEDB; PREPARE TRANSACTION 'holds the role'")
        follow(db2, "0")
        all_received(db2, db1)
        identifier = look(db2).system_identifier
        db2.postgres.stop(20)  # held back
        db1.sql("COMMIT PREPARED 'holds the role'")
        db1.sql(SINCE)

        upgraded = ITEM.but(system_identifier="of the new version")
        going_back.store(db2.plan, upgraded, json.dumps(after_restore.current(db1.plan)).encode())
        going_back.store(db2.plan, upgraded, b"")  # a repeated run, after the servers were stopped
        db2.postgres.start_standby("")
        db2.postgres.promote(60, SystemClock().now() + 60, above=1)
        with pytest.raises(PostgresFailed, match=r"same \(CREATEDB\)"):
            agent(db2).apply(None, identifier)
        assert agent(db2).is_due(None, identifier)

        db2.sql("ROLLBACK PREPARED 'holds the role'")
        agent(db2).apply(None, identifier)

        assert (admitted(db2, CURRENT), admitted(db2, ENDED)) == (set(CURRENT), set())
        going_back.store(db2.plan, ITEM.but(system_identifier=identifier), b"")
        assert "before" not in agent(db2).saved

        db2.sql("SELECT pg_create_logical_replication_slot('copied', 'pgoutput')")
        going_back.store(db2.plan, upgraded, b"", restores_roles=True)
        agent(db2).apply(None, identifier)
        unread, slots = agent(db2).saved["findings"]
        assert "(no upgraded server answered)" in unread
        assert named([slots], "slots") == "copied"
        assert db2.sql("SELECT 1 FROM pg_replication_slots") == []
