"""A monitor ends after a rollback: the earlier agent has no socket for it, and would be reported as down."""

from pathlib import Path
from types import SimpleNamespace

import pytest

from primacy.node.monitor.__main__ import ROLLED_BACK, run_until_stopped

UNIT = Path(__file__).parents[3] / "roles/monitor/templates/failover-monitor.service.j2"


@pytest.mark.parametrize(
    ("installed", "status"), [([True, False, False, True], ROLLED_BACK), ([False, True, False, True], 0)]
)
def test_the_rollback_ends_when_its_program_stays_unavailable(installed, status):
    remaining = list(installed)
    stopping, program = (
        SimpleNamespace(wait=lambda _: not remaining),
        SimpleNamespace(exists=lambda: remaining.pop(0)),
    )

    assert run_until_stopped(stopping, program) == status


def test_systemd_does_not_restart_it_then():
    assert f"\nRestartPreventExitStatus={ROLLED_BACK}\n" in UNIT.read_text()
