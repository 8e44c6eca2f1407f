"""No default of ours cuts off an upload that waits for the server."""

from __future__ import annotations

import pytest

from rehearsal.cluster import Cluster
from rehearsal.waiting import wait_for
from tests.lab.endpoints.sessions import session

pytestmark = pytest.mark.lab

ROWS = 55_000  # of 1,000 bytes
# COPY would wait for the table's own lock before the client sends anything. A trigger waits in mid-upload.
TABLES = """
drop table if exists slow_load, slow_load_lock;
create unlogged table slow_load (line text);
create unlogged table slow_load_lock ();
create or replace function slow_load_waits() returns trigger language plpgsql
    as 'begin lock slow_load_lock in access share mode; return new; end';
create trigger waits before insert on slow_load for each row execute function slow_load_waits();
"""
WAITING = "select count(*) from pg_stat_activity where query ilike 'copy%' and wait_event_type = 'Lock'"


@pytest.mark.parametrize("service", ["writer", "pool"])
def test_a_copy_of_55_mb_outlasts_a_lock_of_6_s(cluster: Cluster, service: str) -> None:
    primary = cluster.primary()
    with session(cluster, "service=writer") as locker, session(cluster, f"service={service}") as loader:
        locker.ask(TABLES)
        locker.ask("begin; lock slow_load_lock;")
        loader.send(f"\\copy slow_load from program 'seq -f %0999.0f {ROWS}'")
        wait_for("the COPY to wait", lambda: cluster.try_query(primary, WAITING) == "1", 60)

        locker.ask("select pg_sleep(6); commit;")

        loader.answer()
        assert locker.ask("select count(*) from slow_load;") == str(ROWS)
        locker.ask("drop table slow_load, slow_load_lock; drop function slow_load_waits;")
