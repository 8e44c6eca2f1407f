"""The checker finds each anomaly, passes its harmless twin, and refuses a history that proves nothing."""

from __future__ import annotations

from dataclasses import replace

import pytest

from rehearsal.errors import UnusableHistory
from rehearsal.list_append import report
from rehearsal.list_append.checker import HUNG_S, check
from rehearsal.list_append.history import Anomaly, Copy, Event, History, Operation

pytestmark = pytest.mark.guard


def append(at: float, request: int, seen: list[int], **changes: object) -> Operation:
    """A commit to the list 1, whose element is ten times its request."""
    commit = Operation("app", "writer", "append", at, at + 0.5, "", 1, request, request * 10)
    return replace(commit, **{"lists": {1: seen}, "node": "db1", "timeline": 1} | changes)


def read(at: float, lists: dict[int, list[int]], **changes: object) -> Operation:
    answered = Operation("app", "writer", "read", at, at + 0.5, lists=lists, node="db1", timeline=1)
    return replace(answered, **changes)


def failed(operation: Operation) -> Operation:
    return replace(operation, error="connection lost", lists={}, node="", timeline=0)


CLEAN = History(["app"], [append(1, 1, [10]), append(2, 2, [10, 20])], {1: [10, 20]}, {1: 10, 2: 20})
ON_A_STANDBY = {"via": "reader", "node": "db2", "timeline": 0}


def kinds(*more: Operation, **changes: object) -> list[str]:
    history = replace(CLEAN, operations=[*CLEAN.operations, *more], **changes)
    return [anomaly.kind for anomaly in check(history)]


def test_a_clean_history_has_no_anomaly() -> None:
    assert kinds(read(3, {1: [10, 20]})) == []


def test_a_missing_commit_is_lost_only_if_it_was_acknowledged() -> None:
    missing = append(3, 3, [10, 20, 30])

    assert kinds(missing) == ["lost-commit"]
    assert kinds(failed(missing)) == []


def test_a_commit_without_an_answer_of_its_own_is_lost_too() -> None:
    """As that of a DO block, or a repeated COMMIT PREPARED."""
    assert kinds(append(3, 3, [], lists={}, node="", timeline=0)) == ["lost-commit"]


def test_a_commit_is_lost_if_only_its_request_is_there() -> None:
    assert kinds(append(3, 3, [10, 20, 30]), applied={1: 10, 2: 20, 3: 30}) == ["lost-commit"]


def test_a_retry_that_found_its_row_is_acknowledged_for_the_first_attempt() -> None:
    first = failed(append(3, 3, []))
    retry = append(4, 3, [10, 20, 30], element=31, is_retry=True)

    assert kinds(first, retry, lists={1: [10, 20, 30]}, applied={1: 10, 2: 20, 3: 30}) == []
    assert kinds(first, retry) == ["lost-commit"]


@pytest.mark.parametrize("final", [[10, 20, 20], [10, 20, 99]])
def test_an_element_is_there_once_and_for_a_request(final: list[int]) -> None:
    assert kinds(lists={1: final}) == ["unrequested-element"]


@pytest.mark.parametrize(("began", "found"), [(3.4, []), (3.6, ["two-writers"])])
@pytest.mark.parametrize("timeline", [1, 2])
def test_no_commit_begins_after_the_first_of_a_later_primary(began, found, timeline) -> None:
    new = append(3, 3, [], key=2, lists={2: [30]}, node="db2", timeline=timeline)
    old = append(began, 4, [10, 20, 40])
    final = {"lists": {1: [10, 20, 40], 2: [30]}, "applied": {1: 10, 2: 20, 3: 30, 4: 40}}

    anomalies = set(kinds(new, old, **final))

    assert anomalies == ({"two-writers"} if timeline == 1 else set(found))


@pytest.mark.parametrize(
    ("where", "found"),
    [
        ({}, ["stale-read"]),
        ({"via": "db1"}, ["stale-read"]),
        ({"via": "reader"}, ["stale-read"]),
        ({"via": "writer", "timeline": 0}, ["stale-read"]),
        ({"via": "pool", "timeline": 0}, ["stale-read"]),
        ({"via": "reader", "timeline": 0}, []),
        ({"via": "db2", "timeline": 0}, []),
    ],
)
def test_only_a_standby_that_is_not_at_a_writers_endpoint_may_lag(where, found) -> None:
    assert kinds(read(3, {1: [10]}, **where)) == found


def test_a_read_need_not_have_a_commit_that_was_under_way() -> None:
    assert kinds(read(2.4, {1: [10]})) == []
    assert kinds(read(2.6, {1: [10]})) == ["stale-read"]


def test_a_read_must_have_the_newer_lists_but_not_the_older_ones() -> None:
    newer = append(3, 3, [], key=2, lists={2: [30]})
    final = {"lists": {1: [10, 20], 2: [30]}, "applied": {1: 10, 2: 20, 3: 30}}

    assert kinds(newer, read(4, {2: [30]}), **final) == []
    assert kinds(newer, read(4, {1: [10, 20]}), **final) == ["stale-read"]
    assert kinds(newer, read(4, {}), **final) == ["stale-read"]


@pytest.mark.parametrize("seen", [{1: [10, 20, 30]}, {1: [10, 20], 2: [30]}, {1: [20, 10]}, {1: [20]}])
def test_no_reader_sees_a_list_that_the_final_one_does_not_continue(seen) -> None:
    assert kinds(read(3, seen, **ON_A_STANDBY)) == ["discarded-read"]


def test_a_retry_on_the_new_primary_does_not_hide_the_discarded_attempt() -> None:
    first = failed(append(3, 3, []))
    retry = append(5, 3, [10, 20, 31], element=31, is_retry=True, node="db2", timeline=2)
    final = {"lists": {1: [10, 20, 31]}, "applied": {1: 10, 2: 20, 3: 31}}

    assert kinds(first, read(4, {1: [10, 20, 30]}, **ON_A_STANDBY), retry, **final) == ["discarded-read"]


@pytest.mark.parametrize(("served_s", "found"), [(HUNG_S - 1, []), (HUNG_S, ["hung-session"])])
def test_a_session_hangs_by_the_seconds_in_which_others_commit(served_s, found) -> None:
    waited = Operation("app", "writer", "wait", 100, 10_000, error="no answer")
    others = [append(200 + 10 * n, n, [], key=n, lists={}) for n in range(3, 3 + served_s)]
    lists = {1: [10, 20]} | {one.key: [one.element] for one in others}
    applied = {1: 10, 2: 20} | {one.request: one.element for one in others}

    assert kinds(waited, *others, lists=lists, applied=applied) == found


@pytest.mark.parametrize(
    ("received", "optional", "found"),
    [
        ({1, 2, 3}, set(), []),
        ({1, 3}, set(), ["copy-lacks-rows"]),
        ({2, 3}, {1}, []),
        ({1, 2, 3, 4}, set(), ["copy-has-extra-rows"]),
        ({1, 2, 4}, set(), ["copy-lacks-rows", "copy-has-extra-rows"]),
    ],
)
def test_a_copy_equals_its_source(received, optional, found) -> None:
    assert kinds(copies=[Copy("subscriber", {1, 2, 3}, received, optional)]) == found


def test_what_the_run_observed_fails_it_too() -> None:
    assert kinds(observed=[Anomaly("no-recovery", 5, "db1 is connecting")]) == ["no-recovery"]


@pytest.mark.parametrize(
    "changes",
    [
        {"operations": []},
        {"operations": [failed(append(1, 1, [])), read(2, {})]},
        {"lists": {}},
        {"sessions": ["app", "jdbc"]},
        {"operations": [append(1, 1, [10], ended=0.5)]},
        {"operations": [append(1, 1, [10]), append(2, 2, [10], element=10)]},
        {"copies": [Copy("subscriber", set(), set())]},
    ],
)
def test_a_history_that_proves_nothing_raises(changes) -> None:
    with pytest.raises(UnusableHistory):
        check(replace(CLEAN, **changes))


def test_the_totals_count_only_what_succeeded() -> None:
    later = append(62.5, 3, [10, 20, 31], element=31, is_retry=True, node="db2", timeline=2)
    operations = [*CLEAN.operations, failed(append(3, 3, [])), read(4, {}, **ON_A_STANDBY), later]
    events = [Event(3, "round", "1"), Event(3, "fault", "crash db1"), Event(4, "refused", "pause db1")]

    assert list(report.totals(replace(CLEAN, operations=operations, events=events))) == [
        "1.0 min, 1 rounds, 1 faults, 1 changes of primary, 0 recoveries",
        "3 commits acknowledged, 1 of them to a retry: app 3",
        "1 reads, 1 of them on standbys",
        "longest pause at the writer endpoint: 60.5 s",
    ]
