"""Who sets the clock is asked of systemd and chronyd; a chronyd older than its files is noticed."""

from __future__ import annotations

import os
import time
from pathlib import Path

import pytest

from failover_agent.errors import ClockRateUnbound
from primacy.node.ctl.doctor import clock_rate
from primacy.node.ctl.doctor.clock_rate import CHRONY, TimeSync


def program(folder: Path, name: str, script: str) -> None:
    (folder / name).write_text(f"#!/bin/sh\n{script}\n")
    (folder / name).chmod(0o755)


@pytest.fixture
def host(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """chronyd runs since a moment ago and prints its file, as `chronyd -p` does."""
    started_us = int((time.monotonic() - 1) * 1e6)
    states = "printf 'active\\ninactive\\ninactive\\ninactive\\ninactive\\n'"
    program(tmp_path, "systemctl", f"case $1 in show) echo {started_us} ;; *) {states} ;; esac")
    program(tmp_path, "chronyd", 'cat "$3"')
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    (tmp_path / "conf.d").mkdir()
    (tmp_path / "chrony.conf").write_text("maxslewrate 500\nmaxdrift 400\n")
    written(tmp_path, ago_s=60)
    return tmp_path


def written(files: Path, ago_s: float) -> None:
    for path in (files / "chrony.conf", files / "conf.d"):
        os.utime(path, (time.time() - ago_s, time.time() - ago_s))


def test_chrony_with_its_limits(host: Path) -> None:
    assert clock_rate.time_service(host) == TimeSync(CHRONY, 500, 400, outdated=False)


def test_a_file_that_chronyd_has_not_read_yet(host: Path) -> None:
    written(host, ago_s=0)

    assert clock_rate.time_service(host).outdated


def test_another_service(host: Path) -> None:
    program(host, "systemctl", "printf 'inactive\\nactive\\ninactive\\ninactive\\ninactive\\n'")

    assert clock_rate.time_service(host).unit == "systemd-timesyncd.service"


def test_a_configuration_that_chronyd_refuses_is_an_error_and_no_verdict(host: Path) -> None:
    program(host, "chronyd", "echo 'Invalid syntax at line 3' >&2; exit 1")

    with pytest.raises(ClockRateUnbound) as refused:
        clock_rate.time_service(host)

    assert "line 3" in refused.value.value
