"""A backup rests as far as it slows PostgreSQL down, and still ends with the lease."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from failover_agent.adapters import archive
from primacy.node.backup.pacing import LEAST, MOST, BackupThrottle, Rounds
from rehearsal.waiting import wait_for


def settled(alone: float, beside: float) -> Rounds:
    rounds = Rounds()
    for _ in range(30):
        rounds = rounds.after(alone, beside)
    return rounds


@pytest.mark.parametrize("lost", [0.05, 0.2, 0.5, 1.0])
def test_a_settled_pace_takes_a_tenth_of_the_servers_cpu_time_at_most(lost: float) -> None:
    assert 0 < settled(2, 2 * (1 - lost)).share * lost <= 0.1


@pytest.mark.parametrize(("alone", "beside"), [(0.02, 0.0), (8, 8), (8, 9)])
def test_a_server_that_is_idle_or_has_room_holds_no_backup_up(alone: float, beside: float) -> None:
    assert settled(alone, beside).share == MOST


def test_one_bad_round_counts_at_once_and_one_good_round_does_not() -> None:
    assert Rounds(MOST, alone=2, beside=1).after(2, 1).share == LEAST
    assert settled(2, 2).after(2, 1).share < MOST / 2
    assert settled(2, 1).after(2, 20).share < 2 * LEAST


def test_clients_that_come_after_the_backups_own_checkpoint_slow_it_down_at_once() -> None:
    assert Rounds().after(0, 0.59).after(0, 0.03).after(0.27, 0.43).share == LEAST


def test_a_busy_server_counts_as_idle_after_two_still_rounds_and_not_after_one() -> None:
    stalled = settled(2, 1).after(0, 0)

    assert (stalled.share, stalled.after(0, 0).share) == (LEAST, MOST)


def test_workers_are_paused_too_and_end_with_the_lease(tmp_path: Path) -> None:
    worker = tmp_path / "worker"

    def is_in(states: str) -> bool:
        try:
            return Path(f"/proc/{int(worker.read_text())}/stat").read_text().split()[2] in states
        except (OSError, ValueError):
            return False

    with ThreadPoolExecutor(1) as beside:
        rested = beside.submit(wait_for, "a worker that rests", lambda: is_in("T"), 60, 0.01)
        command = f"sleep 600 & echo $! >{worker}; wait"
        why = archive.run(
            command, lambda: "lost" if rested.done() else "", BackupThrottle(lambda: 5.0).one_round
        )

    assert (rested.result(), why) == (True, "lost")
    wait_for("the worker's end", lambda: not is_in("RST"), 60)


def test_without_the_servers_cpu_time_a_backup_runs_unthrottled_and_logs_it(
    capsys: pytest.CaptureFixture[str],
) -> None:
    assert archive.run("sleep 0.2; exit 3", lambda: "", BackupThrottle(lambda: None).one_round) == 3
    assert "because=cpu-time-of-postgresql-unknown" in capsys.readouterr().err
