"""Sessions outlive the moves of the reader's address between healthy nodes, and end with their node (R3)."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager

import pytest

from rehearsal.cluster import Cluster
from rehearsal.waiting import wait_for
from tests.lab.conftest import SPEC
from tests.lab.endpoints.sessions import SessionEnded, session
from tests.lab.endpoints.test_readers import BEYOND_THE_LIMIT, replay_stopped
from tests.lab.growth.settings import setting
from tests.lab.judgement import own_standby, reads_from

pytestmark = pytest.mark.lab

SOON_S = 120.0
WHERE = "select current_setting('cluster_name');"
MIGRATION = """
begin; alter table reported add note text;
alter table reported alter note set storage external;
insert into reported select n, repeat('x', 1000000) from generate_series(1, 40) n;
"""
SLEEPING = "select count(*) from pg_stat_activity where wait_event = 'PgSleep'"


def addresses(cluster: Cluster) -> dict[str, str]:
    nodes = cluster.nodes()
    return {h["name"]: h["private_ip"] for h in cluster.lab.hosts() if h["name"] in nodes}


@contextmanager
def replay_waits_for_queries(cluster: Cluster, nodes: set[str]) -> Iterator[None]:
    """Otherwise PostgreSQL itself ends the reports after 30 s, which a busy machine may need."""
    with ExitStack() as stack:
        for node in nodes:
            stack.enter_context(setting(cluster, node, "max_standby_streaming_delay", "-1"))
        yield


def test_a_report_and_a_pooled_migration_outlive_the_moves_that_they_cause(cluster: Cluster) -> None:
    own, primary, at = own_standby(cluster), cluster.primary(), addresses(cluster)
    (other,) = at.keys() - {own, primary}
    wait_for(f"reads from {own}", lambda: reads_from(cluster) == own, SOON_S)
    with ExitStack() as stack:
        stack.enter_context(replay_waits_for_queries(cluster, {own, other}))
        migration, report, other_report, *pooled = (
            stack.enter_context(session(cluster, conninfo))
            for conninfo in (
                "service=pool",
                "service=reader",
                f"service=reader host={at[other]}",
                *(f"service=pool host={address}" for address in at.values()),
            )
        )
        migration.ask("drop table if exists reported; create table reported (n int);")
        for one in (report, other_report):
            wait_for("the table", lambda one=one: one.ask("select to_regclass('reported');"), SOON_S)  # type: ignore[misc]
            one.ask("begin; select count(*) from reported;")
        met = {one: one.ask(WHERE) for one in (report, *pooled)}

        migration.ask(MIGRATION)
        wait_for("reads from the primary", lambda: reads_from(cluster) == primary, SOON_S)
        assert {one: one.ask(WHERE) for one in met} == met
        late = stack.enter_context(session(cluster, "service=reader"))
        met[late] = late.ask(WHERE)
        assert met[late] == primary

        for one in (report, other_report):
            one.ask("commit;")
        wait_for(f"reads from {own} again", lambda: reads_from(cluster) == own, SOON_S)
        assert {one: one.ask(WHERE) for one in met} == met
        assert migration.ask("commit; select count(*) from reported; drop table reported;") == "40"


def test_sessions_that_stayed_on_a_lagging_standby_end_when_it_loses_its_power(cluster: Cluster) -> None:
    own, primary, at = own_standby(cluster), cluster.primary(), addresses(cluster)
    wait_for(f"reads from {own}", lambda: reads_from(cluster) == own, SOON_S)
    # No keepalive gives up here: only a reset ends the session.
    with session(cluster, "service=reader keepalives_count=120") as direct:
        assert direct.ask(WHERE) == own
        with replay_stopped(cluster, own):
            cluster.query(primary, BEYOND_THE_LIMIT)
            wait_for("reads from another node", lambda: reads_from(cluster) in at.keys() - {own}, SOON_S)
            direct.send("select pg_sleep(3600);")
            wait_for("the query to run", lambda: cluster.try_query(own, SLEEPING) == "1", SOON_S)
        cluster.lab.fault("crash", own)
        try:
            with pytest.raises(SessionEnded) as ended:
                direct.answer()
        finally:
            cluster.lab.fault("start", own)

    assert "reset" in str(ended.value) or "closed the connection" in str(ended.value)
    assert cluster.wait_until_healthy(SPEC.nodes)["holder"] == primary
