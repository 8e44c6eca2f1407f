"""A program's concurrent calls give the same answer as calls in sequence."""

from __future__ import annotations

import threading

import pytest

from primacy.controller import diff, threads


def test_results_and_changes_keep_the_order_of_the_items() -> None:
    second_is_done = threading.Event()

    def work(name: str) -> str:
        assert name == "second" or second_is_done.wait(60)
        diff.creation(name)
        second_is_done.set()
        return name

    diff.take()
    assert threads.each(work, ["first", "second"]) == ["first", "second"]
    assert [one["after_header"] for one in diff.take()["diff"]] == ["first", "second"]


def test_no_more_than_a_few_calls_are_made_at_once() -> None:
    full = threading.Barrier(threads.AT_ONCE)

    def work(_: int) -> int:
        full.wait(60)
        return threading.get_ident()

    assert len(set(threads.each(work, range(5 * threads.AT_ONCE)))) == threads.AT_ONCE


def test_the_error_of_the_earliest_item_is_raised() -> None:
    with pytest.raises(ValueError, match="two"):
        threads.each(int, ["1", "two", "three"])
