"""Goal: with T1 and T2 exactly one generation has the clients, and each of their clauses is needed.

Method: tests/model/turns.py is searched exhaustively, and then once for each planted bug.
"""

from __future__ import annotations

from dataclasses import fields

import pytest

from tests.model.turns import Rules, search

pytestmark = pytest.mark.slow

# For each clause left out: the promise that breaks, and an event of the shortest story.
PLANTED = {
    "begins_without": ("two writers", "two writers"),
    "claim_inherits": ("two writers", "a node of green claims"),
    "closed_while_pending": ("two writers", "the write of blue lands"),
    "restart_keeps_pending": ("two writers", "the agent of blue restarts"),
    "write_is_conditional": ("two writers", "a node of blue claims"),
    "give_needs_stop": ("lost commit", "blue gives"),
    "give_names_stop": ("lost commit", "blue gives"),
    "reopen_waits": ("lost commit", "blue answers that it has reopened"),
    "takes_only_the_given": ("two writers", "blue takes"),
    "takes_a_turn_once": ("two writers", "green gives"),
    "takes_unasked": ("no writer", "blue gives"),
    "stop_has_a_limit": ("no writer", "blue closes"),
    "seizure_revokes": ("two writers", "an operator takes the clients for green"),
}


def test_one_generation_has_the_clients_in_every_state() -> None:
    found = search(Rules(), closes=3, faults=3, seizures=2)

    assert not found.story, found
    assert found.states > 400_000, "the search looked at less than it did once"


@pytest.mark.parametrize("clause", [field.name for field in fields(Rules)])
def test_each_clause_left_out_breaks_a_promise(clause: str) -> None:
    promise, event = PLANTED[clause]

    found = search(Rules(**{clause: False}), closes=2, faults=1, seizures=int("seiz" in clause), only=promise)

    assert event in found.story, found
