"""A restart in place is awaited for as long as its shutdown and its promotion advance."""

from __future__ import annotations

import signal
import subprocess

import pytest

from primacy_base.common import wait
from primacy_base.common.errors import Failure
from primacy_base.common.programs import Finished, Stall
from primacy_base.hosts.update import services

pytestmark = pytest.mark.slow
LIMIT_S = 0.3


@pytest.fixture
def server(monkeypatch: pytest.MonkeyPatch) -> services.Server:
    monkeypatch.setattr(services.Server, "value", lambda *_: "")
    return services.Server("bin", 5432)


@pytest.mark.parametrize("advances", [True, False])
def test_a_promotion_outlasts_the_limit_only_while_it_advances(server, monkeypatch, advances: bool) -> None:
    began_at = wait.now()

    def status():
        work = {"name": "promote", "left_bytes": None, "elapsed_s": wait.now() - began_at if advances else 1}
        member = {"name": "db1", "state": "promote", "job": "promote", "work": work}
        return {"holder": "db1", "members": [member]}

    monkeypatch.setattr(services, "START_S", LIMIT_S)
    monkeypatch.setattr(services, "agent_status", status)
    monkeypatch.setattr(services, "must", lambda *_: "")
    monkeypatch.setattr(server, "_stop_primary", lambda: None)
    monkeypatch.setattr(server, "is_primary", lambda: advances and wait.now() > began_at + 3 * LIMIT_S)

    if advances:
        server.restart_primary()
    else:
        with pytest.raises(Failure, match="PrimaryNotBack"):
            server.restart_primary()


@pytest.mark.parametrize(("sign", "takes_s", "status"), [(wait.now, 1, 0), (int, 30, -signal.SIGQUIT)])
def test_only_a_shutdown_that_hangs_is_cut_short(
    server, monkeypatch, sign, takes_s: int, status: int
) -> None:
    monkeypatch.setattr(services, "BOOT_S", LIMIT_S)
    monkeypatch.setattr(services, "ARCHIVER_S", 0)
    monkeypatch.setattr(services, "systemctl", lambda *_, **__: None)
    monkeypatch.setattr(services, "while_server_works", lambda: Stall(LIMIT_S, [sign]))

    argv = ("prlimit", "--core=0", "env", "--default-signal=QUIT", "sleep", str(takes_s))
    with subprocess.Popen(argv) as postmaster:
        monkeypatch.setattr(services, "run", lambda *_: Finished(0, str(postmaster.pid), ""))
        server._stop_primary()

    assert postmaster.returncode == status
