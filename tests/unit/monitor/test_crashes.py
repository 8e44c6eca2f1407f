"""Which lines of PostgreSQL's log count as a crash, and what the alert tells."""

from __future__ import annotations

import pytest

from primacy.node.monitor.alerts.conditions import Seen
from primacy.node.monitor.alerts.crashes import Crashes, postgresql_crashed
from primacy_base.common.journal import Entry

POSTMASTER, BACKEND = 100, 200
SEGFAULT = "LOG:  server process (PID 200) was terminated by signal 11: Segmentation fault"
STATEMENT = "DETAIL:  Failed process was running: select f('secret')"
OTHERS = "LOG:  terminating any other active server processes"


def details(*lines: str, pid: int = POSTMASTER) -> list[str | None]:
    crashes = Crashes()
    for line in lines:
        crashes.read_log(Entry(990.0, line, pid))
    return [one.detail for one in postgresql_crashed(Seen(1000.0, "db1", crashes=crashes.read()), 0) or ()]


def test_the_alert_names_the_signal_and_the_count_but_not_the_statement() -> None:
    (detail,) = details(*[SEGFAULT, STATEMENT, OTHERS] * 3)

    assert detail is not None
    assert "signal 11" in detail
    assert "3 crashes" in detail
    assert "secret" not in detail


@pytest.mark.parametrize(
    ("lines", "is_a_crash"),
    [
        (["LOG:  client backend (PID 7) was terminated by signal 9: Killed", OTHERS], True),
        (["LOG:  checkpointer process (PID 7) was terminated by signal 6: Aborted", OTHERS], True),
        (["LOG:  server process (PID 7) exited with exit code 2", OTHERS], True),
        (['LOG:  background worker "pg_cron" (PID 7) exited with exit code 1'], False),
        (["LOG:  startup process (PID 7) exited with exit code 1", OTHERS], False),
    ],
)
def test_an_exit_is_a_crash_if_it_ends_the_other_processes(lines: list[str], is_a_crash: bool) -> None:
    assert bool(details(*lines)) == is_a_crash


def test_a_user_name_with_newlines_raises_no_alert() -> None:
    assert details(f"[{BACKEND}] 28000 10.0.0.9 x", SEGFAULT, OTHERS, pid=BACKEND) == []
