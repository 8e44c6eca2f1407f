"""A seed repeats its overlapping faults, every fault is cured, and a wait ends only without progress."""

from __future__ import annotations

import itertools
from types import SimpleNamespace

import pytest

from rehearsal.errors import BuildFailed
from rehearsal.list_append.faults import Faults, cure_of, with_names
from rehearsal.list_append.patience import comes_true
from rehearsal.list_append.schedule import FAULTS, draw_round

ROLES = {"P": "db2", "S1": "db1", "S2": "db3", "FAR": "eu-central-1b"}
ROUNDS = [draw_round(1, number) for number in range(500)]


def test_a_round_depends_on_its_seed_and_number_alone() -> None:
    assert draw_round(1, 7) == ROUNDS[7]
    assert draw_round(2, 7) != ROUNDS[7] != ROUNDS[8]


def test_the_faults_of_most_rounds_overlap() -> None:
    overlapping = [one for one in ROUNDS if one.faults[1].starts_s < one.faults[0].lasts_s]

    assert len(overlapping) > 0.8 * len(ROUNDS)


def test_every_drawn_fault_that_lasts_has_a_cure() -> None:
    steps = {with_names(fault.step, ROLES) for one in ROUNDS for fault in one.faults}

    assert {step.split()[0] for step in steps} == {step.split()[0] for step in FAULTS}
    assert {step.split()[0] for step in steps if not cure_of(step)} == {"switchover", "kill", "restart-agent"}


@pytest.mark.parametrize(
    ("step", "cure"),
    [
        ("crash db1", "start db1"),
        ("cut db1 --from db2 --one-way", "heal db1"),
        ("loss 0.25 db1", "loss 0 db1"),
        ("api slow 2 --service dynamodb", "api slow 0 --service dynamodb"),
        ("api lost-answers on", "api lost-answers off"),
        ("zone down eu-central-1a --partition", "zone up eu-central-1a"),
        ("resolver hang db1", "resolver up db1"),
        ("on db1 sleep 5", ""),
    ],
)
def test_a_fault_has_its_cure_and_a_cure_has_none(step: str, cure: str) -> None:
    assert cure_of(step) == cure
    assert not cure or cure_of(cure) == ""


def test_a_cure_that_was_refused_is_repeated_after_the_others() -> None:
    done: list[str] = []

    def fault(verb: str, _host: str) -> None:
        if verb == "disk-empty" and "start" not in done:
            raise BuildFailed("the host is off", hint="Start it.")
        done.append(verb)

    faults = Faults(SimpleNamespace(lab=SimpleNamespace(fault=fault)), str, lambda *_: None)
    for step in ("disk-fill db1", "crash db1", "disk-empty db1"):
        faults.attempt(step)

    faults.cure_all()

    assert done == ["disk-fill", "crash", "start", "disk-empty"]


def test_a_wait_outlasts_its_limit_while_new_states_appear() -> None:
    polls, states = itertools.count(), itertools.count()

    assert comes_true(lambda: next(polls) == 50, lambda: [next(states)], stalled_s=0.01, every_s=0.001)


def test_a_wait_ends_although_known_states_take_turns() -> None:
    states = itertools.cycle(["connecting", "following"])

    assert not comes_true(lambda: False, lambda: [next(states)], stalled_s=0.01, every_s=0.001)
