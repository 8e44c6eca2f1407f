"""The postmaster is found among the unit's processes, remembered while it lives, and never longer."""

from __future__ import annotations

import subprocess
from functools import partial

from failover_agent.adapters.postgres.server.process import Postmaster, postmaster
from rehearsal.waiting import wait_for

PROGRAM = "/bin/sleep"


class Unit:
    """Of processes that this test starts; counts how often they are listed."""

    def __init__(self) -> None:
        self.pids: list[int] = []
        self.listed = 0

    def processes(self) -> list[int]:
        self.listed += 1
        return self.pids

    def start(self, timeout_s: float) -> None: ...

    def stop(self, timeout_s: float) -> None: ...

    def kill(self, timeout_s: float) -> None: ...


def process_of(unit: Unit) -> int | None:
    """Some kernels show a command line only a moment after the program was started."""
    return postmaster(unit, PROGRAM)


def test_one_that_lives_is_looked_for_once_and_its_successor_is_found() -> None:
    unit = Unit()
    known = Postmaster(unit, PROGRAM)
    assert known.pid() is None

    for _life in range(2):
        with subprocess.Popen([PROGRAM, "60"]) as process:
            unit.pids = [process.pid]
            wait_for("its command line", partial(process_of, unit), timeout_s=30)
            unit.listed = 0
            assert [known.pid() for _look in range(3)] == [process.pid] * 3
            assert unit.listed == 1
            process.kill()
            process.wait()
            assert known.pid() is None


def test_a_process_of_another_program_is_none() -> None:
    unit = Unit()
    with subprocess.Popen(["/bin/cat"], stdin=subprocess.PIPE) as other:
        unit.pids = [other.pid]
        assert Postmaster(unit, PROGRAM).pid() is None
        other.kill()
