"""A backup rests as far as it slows PostgreSQL down, and still ends with the lease."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from failover_agent.adapters import archive
from failover_agent.backup.pacing import LEAST, MOST, Pace, Use, working_share
from rehearsal.waiting import wait_for


def settled(alone: float, beside: float) -> float:
    share = LEAST
    for _ in range(30):
        share = working_share(Use(alone, 1), Use(beside, 1), share)
    return share


@pytest.mark.parametrize("lost", [0.05, 0.2, 0.5, 1.0])
def test_a_settled_pace_takes_a_tenth_of_the_servers_cpu_time_at_most(lost: float) -> None:
    assert 0 < settled(2, 2 * (1 - lost)) * lost <= 0.1


@pytest.mark.parametrize(("alone", "beside"), [(0.02, 0.0), (8, 8), (8, 9)])
def test_a_server_that_is_idle_or_has_room_holds_no_backup_up(alone: float, beside: float) -> None:
    assert settled(alone, beside) == MOST


def test_one_bad_round_counts_at_once_and_one_good_round_does_not() -> None:
    assert working_share(Use(2, 1), Use(1, 1), before=MOST) == LEAST
    assert working_share(Use(2, 1), Use(2, 1), before=LEAST) < 2 * LEAST


def test_workers_rest_too_and_end_with_the_lease(tmp_path: Path) -> None:
    (tmp_path / "cpu.stat").write_text("usage_usec 5\nuser_usec 3\n")
    worker = tmp_path / "worker"

    def is_in(states: str) -> bool:
        try:
            return Path(f"/proc/{int(worker.read_text())}/stat").read_text().split()[2] in states
        except (OSError, ValueError):
            return False

    with ThreadPoolExecutor(1) as beside:
        rested = beside.submit(wait_for, "a worker that rests", lambda: is_in("T"), 60, 0.01)
        command = f"sleep 600 & echo $! >{worker}; wait"
        why = archive.run(command, lambda: "lost" if rested.done() else "", Pace(tmp_path).one_round)

    assert (rested.result(), why) == (True, "lost")
    wait_for("the worker's end", lambda: not is_in("RST"), 60)


def test_without_a_cgroup_a_backup_comes_to_its_end(tmp_path: Path) -> None:
    assert archive.run("sleep 0.2; exit 3", lambda: "", Pace(tmp_path / "none").one_round) == 3
