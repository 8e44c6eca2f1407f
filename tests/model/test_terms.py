"""Goal: with X1 to X3 exactly one cluster of a pair writes, and each of their clauses is needed.

Method: tests/model/terms.py is searched exhaustively, and then once for each planted bug.
"""

from __future__ import annotations

from dataclasses import fields

import pytest

from tests.model.terms import Rules, search

pytestmark = pytest.mark.slow

# For each clause left out: the promise that breaks, and an event of the shortest story.
PLANTED = {
    "needs_permission": ("two writers", "the wait of B ends"),
    "later_term_ends_permission": ("two writers", "A reads the witness"),
    "counts_from_sending": ("two writers", "a slow answer reaches A"),
    "takeover_writes_witness": ("two writers", "A reads the witness"),
    "wait_begins_with_lease": ("two writers", "A reads the partner"),
    "takeover_waits": ("two writers", "B begins the term that it took"),
    "shortcut_needs_the_term": ("two writers", "A hands over"),
    "witness_is_conditional": ("two writers", "a detach is ordered in A"),
    "witness_alone_is_finished": ("no writer", "a takeover is ordered in B"),
    "later_term_is_followed": ("no writer", "B hands over"),
    "handover_needs_all_wal": ("lost commit", "A hands over"),
    "handed_term_needs_all_wal": ("lost commit", "another node of B claims"),
    "detach_writes_witness": ("two writers", "A ends the pair"),
    "detach_heeds_takeover": ("two writers", "a detach is ordered in A"),
    "takeover_heeds_detach": ("two writers", "A ends the pair"),
    "end_is_of_own_term": ("two writers", "B ends the pair"),
}


def test_one_cluster_writes_in_every_state() -> None:
    found = search(Rules(), orders=3, faults=1)

    assert not found.story, found
    assert found.states > 140_000, "the search looked at less than it did once"


@pytest.mark.parametrize("clause", [field.name for field in fields(Rules)])
def test_each_clause_left_out_breaks_a_promise(clause: str) -> None:
    promise, event = PLANTED[clause]

    found = search(
        Rules(**{clause: False}), orders=2 + (clause == "end_is_of_own_term"), faults=1, only=promise
    )

    assert event in found.story, found
