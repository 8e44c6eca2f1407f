"""A copy runs for as long as it advances, says how much is left, and is ended when it hangs."""

from __future__ import annotations

import getpass

import pytest

from failover_agent.adapters.postgres.rebuild import transfer
from primacy_base.common import programs, wait


@pytest.fixture(autouse=True)
def short_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(transfer, "STALL_S", 1.0)


def run(script: str) -> list[str]:
    reported: list[str] = []
    transfer.Transfer(reported.append).run(("sh", "-c", f"exec >&2; {script}"), getpass.getuser())
    return reported


def test_a_copy_outlasts_the_limit_while_it_advances_and_says_what_is_left() -> None:
    line = 'echo "$((n << 20))/$((8 << 20)) kB ($((n * 25 / 2))%)"'
    reported = run(f"for n in 0 1 2 3 4 5 6 7 8; do {line}; sleep 0.2; done")

    assert (reported[4], reported[-1]) == ("50 %: 4.0 GiB left", "100 %")


def test_the_source_may_prepare_in_silence_but_not_for_ever(monkeypatch: pytest.MonkeyPatch) -> None:
    assert run("sleep 1.5; echo '1/1 kB (100%)'") == ["100 %"]

    monkeypatch.setattr(transfer, "PREPARE_S", 0.1)
    with pytest.raises(programs.TookTooLong):
        run("sleep 30")


def test_a_copy_that_hangs_is_ended_although_its_wal_receiver_works() -> None:
    with pytest.raises(programs.TookTooLong):
        run("echo '1/2 kB (50%)'; timeout --foreground 20 sh -c 'while :; do :; done' & wait")


def test_a_long_crash_recovery_takes_no_time_from_the_source(monkeypatch: pytest.MonkeyPatch) -> None:
    long_ago = wait.now() - 2 * transfer.PREPARE_S
    with monkeypatch.context() as earlier:
        earlier.setattr(wait, "now", lambda: long_ago)
        planned = transfer.Transfer(lambda _: None)

    assert planned.run(("sleep", "1.5"), getpass.getuser()).ok
