"""A login that is tried at another member holds up nobody but who tries it."""

import itertools
import socket
import threading
import time
from dataclasses import replace
from pathlib import Path

import pytest
from tests.support.postgres_plan import PLAN

from failover_agent.adapters.postgres.access.logins import prove_login
from failover_agent.adapters.postgres.plan import REPLICATOR
from failover_agent.errors import LoginRefused

STANDSTILL_S = (
    1.5  # a login at a silent server takes 3 s; a busy machine holds a thread up for less than this
)


def test_the_other_threads_go_on_while_a_silent_server_is_asked(tmp_path: Path) -> None:
    secret = tmp_path / "replicator"
    secret.write_text("a password\n")
    turns, tried = [time.monotonic()], threading.Event()

    def take_turns() -> None:
        while not tried.wait(0.01):
            turns.append(time.monotonic())

    with socket.create_server(("127.0.0.1", 0)) as silent:  # the kernel answers, nobody else does
        plan = replace(
            PLAN,
            members={"db1": "127.0.0.1"},
            replication_port=silent.getsockname()[1],
            replication_secret=secret,
        )
        other = threading.Thread(target=take_turns)
        other.start()
        with pytest.raises(LoginRefused) as refused:
            prove_login(plan, "db1", REPLICATOR)
        tried.set()
        other.join()

    assert refused.value.object == "login of role replicator at db1"
    assert "pg_hba.conf" not in refused.value.fields()["remedy"]
    assert max(later - earlier for earlier, later in itertools.pairwise(turns)) < STANDSTILL_S


def test_a_closed_port_is_not_blamed_on_pg_hba_conf(tmp_path: Path) -> None:
    secret = tmp_path / "replicator"
    secret.write_text("a password\n")
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        port = closed.getsockname()[1]
        plan = replace(PLAN, members={"db1": "127.0.0.1"}, replication_port=port, replication_secret=secret)
        with pytest.raises(LoginRefused) as refused:
            prove_login(plan, "db1", REPLICATOR)

    assert "pg_hba.conf" not in refused.value.fields()["remedy"]
