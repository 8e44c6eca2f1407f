"""Carrying the roles over takes time in proportion to their number, and fails rather than skip them."""

from __future__ import annotations

import contextlib
import os
import signal
import time
from collections.abc import Iterator

import psycopg
import pytest

from failover_agent.adapters.postgres.rebuild import after_restore
from failover_agent.errors import PostgresFailed
from tests.contract.postgres_nodes import Node, empty_nodes

pytestmark = pytest.mark.lab

# From PostgreSQL 16, a new role stays locked until the commit, and the lock table holds about 6,000 locks.
ROLES = """
DO $$ BEGIN
  SET synchronous_commit = off;
  FOR n IN 1..10000 LOOP EXECUTE format('CREATE ROLE r%s LOGIN', n); COMMIT; END LOOP;
END $$
"""
MEMBERSHIPS_AND_SETTINGS = """
CREATE ROLE a; CREATE ROLE b; CREATE ROLE c;
DO $$ BEGIN
  EXECUTE 'GRANT a, b, c TO ' || (SELECT string_agg('r' || n, ', ') FROM generate_series(1, 10000) n);
END $$;
INSERT INTO pg_db_role_setting SELECT 0, oid, '{work_mem=8MB}' FROM pg_authid WHERE rolname ~ '^r[0-9]'
"""
MEMBERS_OF_C = "SELECT count(*) FROM pg_auth_members WHERE roleid = 'c'::regrole"


@pytest.fixture(scope="module")
def node() -> Iterator[Node]:
    with empty_nodes() as (db1, _db2):
        db1.postgres.init(lambda _: None)
        db1.postgres.start_primary()
        db1.sql(ROLES)
        db1.sql(MEMBERSHIPS_AND_SETTINGS)
        yield db1


def test_thirty_thousand_memberships_cost_the_agent_seconds(node: Node) -> None:
    before = node.postgres.current_roles()
    node.sql("DROP ROLE c; GRANT a TO b")
    findings: list[str] = []
    reported: list[str] = []

    began_s = time.process_time()
    node.postgres.reapply_roles(before, True, findings.extend, reported.append)

    assert time.process_time() - began_s < 10
    assert node.sql(MEMBERS_OF_C) == [(10000,)]
    assert node.postgres.current_roles() == before
    assert "roles 100 %: memberships" in reported


def test_a_member_that_is_refused_does_not_take_the_others_along(node: Node) -> None:
    before = dict(node.postgres.current_roles())
    before["memberships"] = [*before["memberships"], ["c", "nobody", "", []]]
    node.sql("REVOKE c FROM r1, r2")
    findings: list[str] = []

    node.postgres.reapply_roles(before, True, findings.extend, lambda _: None)

    assert node.sql(MEMBERS_OF_C) == [(10000,)]
    assert [finding for finding in findings if "nobody in c" in finding and "r1 in c" not in finding]


def test_a_membership_is_revoked_although_its_grantor_is_gone(node: Node) -> None:
    before = node.postgres.current_roles()
    node.sql("CREATE ROLE gone; GRANT c TO gone WITH ADMIN OPTION; GRANT c TO b GRANTED BY gone")
    with contextlib.suppress(psycopg.errors.DependentObjectsStillExist):  # from PostgreSQL 16
        node.sql("DROP ROLE gone")

    node.postgres.reapply_roles(before, True, lambda _: None, lambda _: None)

    assert node.sql("SELECT pg_has_role('b', 'c', 'member')") == [(False,)]
    node.sql("DROP ROLE IF EXISTS gone")


def test_roles_that_cannot_be_compared_fail_unless_the_old_ones_will_do(node: Node, monkeypatch) -> None:
    monkeypatch.setattr(after_restore, "_STATE", "SELECT 1 / 0")
    findings: list[str] = []

    with pytest.raises(PostgresFailed, match="division by zero"):
        node.postgres.reapply_roles({"roles": {}, "memberships": []}, True, findings.extend, lambda _: None)
    node.postgres.reapply_roles({"roles": {}, "memberships": []}, False, findings.extend, lambda _: None)

    assert [finding for finding in findings if "replaced passwords" in finding]


def test_a_session_that_hangs_is_ended(node: Node, monkeypatch) -> None:
    monkeypatch.setattr(after_restore, "STALL_S", 2.0)
    stopped: list[int] = []

    def hang(_progress: str) -> None:
        if stopped:
            return
        for (pid,) in node.sql("SELECT pid FROM pg_stat_activity WHERE state = 'disabled'"):
            stopped.append(pid)
            os.kill(pid, signal.SIGSTOP)

    try:
        with pytest.raises(PostgresFailed, match="no progress"):
            node.postgres.reapply_roles({}, True, lambda _: None, hang)
    finally:
        os.kill(stopped[0], signal.SIGCONT)
