"""What people set for everybody, a role or a database changes nothing for the agent's own sessions."""

from __future__ import annotations

import os
import signal
import subprocess
from collections.abc import Iterator

import pytest
from psycopg import pq

from failover_agent.adapters.linux.clock import SystemClock
from failover_agent.adapters.postgres.access import session
from failover_agent.adapters.postgres.access.logins import prove_login
from failover_agent.adapters.postgres.plan import REPLICATOR, REWINDER
from failover_agent.adapters.postgres.rebuild import initdb_and_clone
from failover_agent.adapters.probes.sessions import SessionProbe
from failover_agent.core.model import ServerState
from failover_agent.core.replication.quorum import SyncSeen, waits
from primacy_base.common import session_options
from tests.contract.namespaces import entered
from tests.contract.postgres_nodes import Node, empty_nodes, look, taken, until
from tests.unit.roles.programs import ROLES

pytestmark = pytest.mark.lab

SETTINGS = {
    "default_transaction_isolation": "serializable",
    "default_transaction_read_only": "on",
    "default_transaction_deferrable": "on",
    "statement_timeout": "1ms",
    "lock_timeout": "1ms",
    "idle_in_transaction_session_timeout": "1ms",
    "idle_session_timeout": "1ms",
    "search_path": "nowhere",
    "datestyle": "German",
    "intervalstyle": "iso_8601",
    "timezone": "Asia/Kolkata",
    "client_encoding": "LATIN1",
    "bytea_output": "escape",
}
OF_SUPERUSER = SETTINGS | {"role": "pg_monitor", "session_preload_libraries": "not_there"}


@pytest.fixture(scope="module")
def pair() -> Iterator[tuple[Node, Node]]:
    """A primary, and a standby of it, made by the agent's own means under such settings."""
    with empty_nodes() as (db1, db2):
        for node in (db1, db2):
            with node.plan.config_file.open("a") as file:
                file.writelines(f"{name} = '{value}'\n" for name, value in SETTINGS.items())
        db1.postgres.init(quiet)
        db1.plan.standby_signal.unlink()
        whose = {"ROLE postgres": OF_SUPERUSER, "ROLE rewinder": SETTINGS, "DATABASE postgres": SETTINGS}
        initdb_and_clone.single_user(
            db1.plan,
            db1.plan.data_dir,
            [
                f"ALTER {who} SET {name} = '{value}'"
                for who, said in whose.items()
                for name, value in said.items()
            ],
        )
        db1.postgres.start_primary()
        with entered(db2.namespace):
            db2.postgres.clone("db1", quiet)
        db2.postgres.start_standby("db1")
        yield db1, db2


def quiet(_line: str) -> None: ...


def patience(conninfo: str) -> str:
    """For how long a walsender of this connection waits for a silent other side."""
    connection = pq.PGconn.connect(f"{conninfo} replication=yes".encode())
    try:
        assert connection.status == pq.ConnStatus.OK, connection.get_error_message()
        return (connection.exec_(b"SHOW wal_sender_timeout").get_value(0, 0) or b"").decode()
    finally:
        connection.finish()


def test_teardown_locks_clients_out_of_a_standby_and_lets_them_in_again(pair: tuple[Node, Node]) -> None:
    _, standby = pair
    until(lambda: look(standby).streaming)
    hba, sockets = standby.plan.config_file.with_name("pg_hba.conf"), standby.plan.socket_dir
    before = hba.read_text()
    hba.write_text(f"local all postgres peer\nhost all,replication nobody all reject\n{before}")
    # Without these two, no psql would get a session on this server.
    options = session_options.options({"session_preload_libraries": "", "idle_session_timeout": 0})

    def clients(verb: str) -> None:
        script = f"mount --bind {sockets} /run/postgresql && sh {ROLES}/teardown/files/clients.sh {verb}"
        environment = {"PATH": os.environ["PATH"], "PGOPTIONS": options}
        subprocess.run(("unshare", "--mount", "sh", "-c", script), env=environment, check=True, timeout=120)

    def is_locked_out() -> bool:
        connection = pq.PGconn.connect(f"host={sockets} user=app dbname=postgres".encode())
        return "pg_hba.conf rejects" in connection.get_error_message()

    clients("shut-out")
    assert is_locked_out()
    clients("let-in")
    until(lambda: not is_locked_out())
    hba.write_text(before)
    os.kill(int((standby.plan.data_dir / "postmaster.pid").read_text().split()[0]), signal.SIGHUP)
    until(lambda: isinstance(standby.postgres.sync(), SyncSeen))


def test_two_nodes_are_watched_follow_are_waited_for_promoted_and_rewound(pair: tuple[Node, Node]) -> None:
    db1, db2 = pair
    until(lambda: look(db2).streaming)
    assert (look(db1).state, look(db2).state) == (ServerState.PRIMARY, ServerState.STANDBY)
    for node in (db1, db2):
        assert isinstance(node.postgres.sync(), SyncSeen)
    taken(lambda: db1.postgres.set_sync(waits(["db2"], 1)))
    with entered(db2.namespace):
        for role in (REPLICATOR, REWINDER):
            prove_login(db2.plan, "db1", role)
        assert patience(session.receiver(db2.plan, "db1")) == "5s", "a dead standby is noticed soon"
        assert patience(session.elsewhere(db2.plan, "db1", REPLICATOR, "clone-db2")) == "1min"
    probe = SessionProbe(db1.plan)

    def answered() -> bool:
        probe.round(SystemClock().now())
        return probe.answered > 0 and not probe.asking

    until(answered)

    db1.postgres.kill()
    db2.postgres.promote(60, SystemClock().now() + 60, above=1)
    db2.postgres.checkpoint()
    with entered(db1.namespace):
        db1.postgres.rewind("db2", quiet)
    db1.postgres.start_standby("db2")
    until(lambda: look(db1).streaming)
