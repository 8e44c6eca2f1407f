"""Playbooks wait for as long as a node's copy advances, and no longer."""

import pytest

from primacy.hosts import await_copies as program

HOUR_S = 3600


def waited_s(state_at, lag_at=lambda _: None):
    """As the task does: it calls again until the program ends with 0. Also returns the longest call."""
    clock, longest = [0.0], 0.0

    def look():
        return [
            {"name": "db1", "state": "running"},
            {"name": "db2", "state": state_at(clock[0]), "lag_bytes": lag_at(clock[0])},
            {"name": "db3", "state": "silent"},  # not awaited
        ]

    def sleep(seconds):
        clock[0] += seconds

    while True:
        began = clock[0]
        status = program.wait(["db1", "db2"], look, lambda: clock[0], sleep)
        longest = max(longest, clock[0] - began)
        if status == 0:
            return clock[0], longest


def test_a_clone_of_14_hours_is_awaited_in_calls_that_a_tunnel_outlasts():
    total, longest = waited_s(
        lambda s: f"clone {s * 100 // (14 * HOUR_S):.0f} %" if s < 14 * HOUR_S else "streaming"
    )

    assert total == pytest.approx(14 * HOUR_S, abs=5)
    assert longest < HOUR_S


def test_a_standby_that_replays_from_the_archive_is_awaited():
    total, _ = waited_s(lambda s: "not streaming" if s < HOUR_S else "streaming", lambda s: int(HOUR_S - s))

    assert total == pytest.approx(HOUR_S, abs=5)


@pytest.mark.parametrize(
    ("state_at", "limit_s"),
    [
        (lambda _: "stopped", 120),
        (lambda s: ("clone", "clone 1 %", "absent")[int(s // 7) % 3], 240),
        (lambda _: "clone 42 %", HOUR_S),
    ],
    ids=["nothing happens", "a clone fails again and again", "a clone hangs"],
)
def test_a_node_that_does_not_advance_is_given_up(state_at, limit_s):
    assert waited_s(state_at)[0] < limit_s
