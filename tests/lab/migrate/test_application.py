"""A Wagtail site and pgbench move from PostgreSQL 15 without a superuser, and back, in this order."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from rehearsal.migration import Move, source_for
from tests.lab.labs import copy_of

from .moves import OLD, SPEC, assert_equal_rows, assert_no_traces, turn
from .wagtail_site import manage, publish_five_pages

pytestmark = pytest.mark.lab


@pytest.fixture(scope="module")
def move() -> Iterator[Move]:
    with copy_of(SPEC) as cluster, source_for(cluster, OLD) as move:
        manage(move, "migrate", "--skip-checks")
        move.fill(scale=2)
        assert publish_five_pages(move) == 5
        yield move


def test_a_start_that_the_check_refuses_changes_nothing(move: Move) -> None:
    refused = move.attempt("start", *move.from_source)

    assert [one["check"] for one in refused["findings"] if one["severity"] == "error"] == ["reverse"]
    assert move.on_target("SELECT 1 FROM pg_database WHERE datname = 'shop'", database="postgres") == ""
    assert move.migrate("status")["phase"] == "none"


def test_clients_move_there_and_back_and_lose_nothing(move: Move) -> None:
    move.allow_subscriptions()
    with move.recorder() as recorder, move.pgbench():
        move.copy()
        assert publish_five_pages(move) == 10
        assert move.attempt("switch", "--yes")["error"] == "MustCompare"
        move.migrate("verify")

        turn(move, recorder, "switch")
        assert publish_five_pages(move) == 15
        move.migrate("verify")

        turn(move, recorder, "back")
        assert publish_five_pages(move) == 20

    assert_equal_rows(move)
    assert int(move.on_source("SELECT count(*) FROM pgbench_history")) > 0


def test_the_password_is_in_no_log_and_no_status(move: Move) -> None:
    logs = [move.cluster.lab.execute(node, "journalctl", "-o", "cat") for node in move.cluster.nodes()]

    assert any("primacy-node migrate start" in log for log in logs), "sudo logs the command"
    assert not any(move.password in text for text in (*logs, str(move.migrate("status"))))


def test_one_changed_row_is_found_and_copied_again(move: Move) -> None:
    move.on_target("UPDATE wagtailcore_page SET title = 'planted' WHERE id = 3")

    found = move.attempt("verify")

    assert [one["object"] for one in found["differences"]] == ["table public.wagtailcore_page"]
    assert move.attempt("switch", "--yes")["error"] == "Differs"
    move.migrate("start")
    move.migrate("status", "--wait")
    move.migrate("verify")


def test_finish_leaves_nothing_on_the_source_and_the_application_runs_on_the_cluster(move: Move) -> None:
    with move.recorder() as recorder, move.pgbench():
        turn(move, recorder, "switch")
    assert_equal_rows(move)

    move.migrate("finish", "--yes")

    assert_no_traces(move)
    assert move.on_source("SELECT count(*) FROM pg_class WHERE relreplident = 'f'") == "0"
    manage(move, "migrate", "--check", "--skip-checks")
    assert publish_five_pages(move) == 25
