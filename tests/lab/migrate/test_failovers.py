"""The target's primary loses power at each stage of one migration, in this order, while clients write.

The migration continues, or says what to do; and doing that works.
"""

from __future__ import annotations

import time
from collections.abc import Iterator
from functools import partial

import pytest

from rehearsal.clients.recorder import Recorder
from rehearsal.dead_ends import failure_of
from rehearsal.migration import DATABASE, Json, Move, answer_of, source_for
from rehearsal.scenarios.steps import give_power_back
from rehearsal.waiting import wait_for
from tests.lab.labs import copy_of

from .moves import OLD, SPEC, assert_equal_rows, assert_no_traces, assert_safe_turn, turn

pytestmark = [pytest.mark.lab, pytest.mark.timeout(3600)]

COPYING = "SELECT relid::regclass FROM pg_stat_progress_copy WHERE tuples_processed > 1000"
SYNCED = "SELECT true FROM pg_replication_slots WHERE synced AND NOT temporary AND database = 'shop'"
# The service dies at a kill point, and stays down until the host loses power, which also removes this file.
HALT = """
mkdir -p /run/systemd/system/failover-migration.service.d && cd "$_"
printf '[Service]\\nEnvironment=FAILOVER_AGENT_DIE_AT=%s\\n' "$0" >halt.conf
printf 'ExecStopPost=sh -c "test $$EXIT_STATUS != KILL || sleep 1h"\\nTimeoutStopSec=1h\\n' >>halt.conf
systemctl daemon-reload && systemctl restart failover-migration
"""


@pytest.fixture(scope="module")
def move() -> Iterator[Move]:
    with copy_of(SPEC) as cluster, source_for(cluster, OLD) as move:
        move.fill(scale=12)
        yield move


@pytest.fixture
def recorder(move: Move) -> Iterator[Recorder]:
    move.cluster.wait_until_healthy(SPEC.nodes)
    with move.recorder() as recorder, move.pgbench():
        yield recorder


def lose_power(move: Move, victim: str) -> None:
    cluster = move.cluster
    cluster.lab.fault("crash", victim)
    wait_for("another primary", lambda: cluster.primary() != victim, 120)
    give_power_back(cluster.lab, victim)
    cluster.wait_until_healthy(SPEC.nodes)


def start_and_await_the_largest_table(move: Move) -> str:
    """Return the primary, while it is copying that table."""
    move.allow_subscriptions()
    primary = move.cluster.primary()
    starting = move.start("start", *move.from_source)
    copying = partial(move.cluster.try_query, primary, COPYING, DATABASE)
    wait_for("the copy", lambda: "pgbench_accounts" in (copying() or ""), 300, check=failure_of(starting))
    assert answer_of(starting)["ok"]
    return primary


def follow_the_hints(move: Move) -> None:
    """Get a clean comparison, and copy again only if told to."""
    for _ in range(3):
        answer = move.attempt("status", "--wait")
        answer = move.attempt("verify") if answer["ok"] else answer
        if answer["ok"]:
            return
        print(answer["message"], answer["hint"])
        if answer["error"] != "Lagging":
            assert "`primacy migrate start`" in answer["hint"], answer
            move.migrate("start")
    raise AssertionError(answer)


def switch_with_power_loss_at(move: Move, point: str) -> Json:
    """Return the answer of the command, which must follow its request to the next primary."""
    lab, victim = move.cluster.lab, move.cluster.primary()
    lab.execute(victim, "bash", "-ec", HALT, point, timeout_s=120)
    switching = move.start("switch", "--yes")
    state = ("systemctl", "show", "-P", "SubState", "failover-migration")
    wait_for(
        point, lambda: lab.execute(victim, *state).strip() == "stop-post", 180, check=failure_of(switching)
    )
    lose_power(move, victim)
    return answer_of(switching)


def test_an_abort_during_the_copy_leaves_nothing(move: Move, recorder: Recorder) -> None:
    began = time.time()
    start_and_await_the_largest_table(move)

    move.migrate("abort", "--yes")

    assert_no_traces(move, on_target="postgres")
    assert DATABASE not in move.on_target("SELECT datname FROM pg_database", database="postgres").split()
    assert_safe_turn(recorder, began, "source")


def test_during_the_copy(move: Move, recorder: Recorder) -> None:
    began = time.time()

    lose_power(move, start_and_await_the_largest_table(move))

    follow_the_hints(move)
    assert_safe_turn(recorder, began, "source")


def test_while_replicating_a_switch_needs_a_new_comparison(move: Move, recorder: Recorder) -> None:
    lose_power(move, move.cluster.primary())

    assert move.attempt("switch", "--yes")["error"] == "MustCompare"
    follow_the_hints(move)


def test_before_a_switch_is_decided_the_source_serves_again(move: Move, recorder: Recorder) -> None:
    began = time.time()

    answer = switch_with_power_loss_at(move, "ready-before-give")

    assert answer["error"] == "MustCompare"
    assert_safe_turn(recorder, began, "source")
    follow_the_hints(move)


def test_after_a_switch_the_clients_can_still_return(move: Move, recorder: Recorder) -> None:
    cluster = move.cluster
    turn(move, recorder, "switch")
    standbys = cluster.nodes().keys() - {cluster.primary()}
    wait_for("the slot on the standbys", lambda: all(cluster.try_query(one, SYNCED) for one in standbys), 180)

    lose_power(move, cluster.primary())

    assert move.attempt("back", "--yes")["error"] == "MustCompare"
    move.migrate("verify")
    turn(move, recorder, "back")


def test_the_rows_are_equal_after_these_failovers(move: Move) -> None:
    assert_equal_rows(move)


def test_once_a_switch_is_decided_the_next_primary_completes_it(move: Move, recorder: Recorder) -> None:
    began = time.time()

    answer = switch_with_power_loss_at(move, "given-before-open")

    assert answer["ok"], answer
    assert_safe_turn(recorder, began, "target")
    assert move.attempt("status", "--wait")["error"] == "ReverseSlotLost", "no standby had the new slot"
    move.migrate("finish", "--yes")
    assert_no_traces(move)
