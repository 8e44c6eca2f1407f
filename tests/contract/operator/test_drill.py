"""The nodes' parts of a drill, with one real PostgreSQL. The agents are scripted to misbehave."""

from __future__ import annotations

import shutil
import socket
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import psycopg
import pytest

from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.errors import DrillFailed, DrillRefused, PeerSilent
from primacy.node.drill import main as commands
from primacy.node.drill import node as nodes
from primacy.node.drill.items import LOCK_S, Drill, DrillItems
from primacy.node.drill.observer import Observer
from primacy.node.drill.participant import take_part
from primacy.node.drill.plan import Plan
from tests.contract.postgres_nodes import newest_bin_dir
from tests.support.certificates import Authority
from tests.support.memory import MemoryLeaseStore
from tests.support.postgres_plan import PLAN
from tests.support.postgres_versions import major_version

pytestmark = [pytest.mark.slow, pytest.mark.needs("root")]

NAMES = ("db1", "db2", "db3")
SWITCHOVER = Plan("switchover", "db1", "db3", "db1", "db2", epoch=1, mode="quorum", hold_s=0, notices=["now"])
LEFT = "SELECT 1 WHERE num_nonnulls(to_regrole('primacy_drill'), to_regnamespace('primacy_drill')) > 0"


@pytest.fixture(scope="module")
def server() -> Iterator[PostgresPlan]:
    with tempfile.TemporaryDirectory(prefix="pg-drill-") as name, socket.socket() as free:
        place, programs = Path(name), newest_bin_dir()
        free.bind(("127.0.0.1", 0))
        port = free.getsockname()[1]
        free.close()
        certificate, key = Authority(place).certificate("db1", "127.0.0.1")
        for path in (place, certificate, key):
            shutil.chown(path, "postgres", "postgres")

        def run(program: str, *args: str) -> None:
            command = (programs / program, "-D", place / "data", *args)
            subprocess.run(command, user="postgres", cwd="/", check=True, stdout=subprocess.DEVNULL)

        run("initdb", "--no-sync", "--auth-local=trust", "--auth-host=scram-sha-256")
        tls = f"-c ssl=on -c ssl_cert_file={certificate} -c ssl_key_file={key}"
        run("pg_ctl", "start", "-l", str(place / "log"), "-o", f"-F -h 127.0.0.1 -p {port} -k {place} {tls}")
        yield replace(
            PLAN, version=major_version(programs), socket_dir=place, port=port, tls_ca=place / "ca.crt"
        )
        run("pg_ctl", "stop", "-m", "immediate")


def query(server: PostgresPlan, statement: str) -> list[Any]:
    with psycopg.connect(host=str(server.socket_dir), port=server.port, user="postgres") as connection:
        cursor = connection.execute(statement)
        return cursor.fetchall() if cursor.description else []


class Agents:
    """A healthy cluster whose switchover also runs `meanwhile`."""

    def __init__(self, meanwhile: Callable[[], object] = lambda: None, sick: str = "") -> None:
        self.meanwhile, self.sick, self.holder, self.epoch = meanwhile, sick, "db1", 1
        self.items = DrillItems(MemoryLeaseStore(), time.time)

    def cluster(self, _timeout_s: float = 0) -> dict[str, Any]:
        members = [{"name": n, "state": "running" if n == self.holder else "streaming"} for n in NAMES]
        writer = {"name": "writer", "target": self.holder}
        more = {"paused": False, "sync": None, "epoch": self.epoch}
        return {"holder": self.holder, "members": members, "endpoints": [writer], **more}

    def order(self, _kind: str, to: str, **_fields: object) -> dict[str, Any]:
        self.meanwhile()
        self.holder, self.epoch = to, self.epoch + 1
        return {"ok": True, "target": to, "reached_after_s": 0.0}


class ScriptedNode(nodes.Node):
    def __init__(self, name: str, agents: Agents, server: PostgresPlan) -> None:
        self.name, self.control, self.items, self.postgres = name, agents, agents.items, server
        self.config = SimpleNamespace(
            cluster="shop",
            counting=[SimpleNamespace(name=member) for member in NAMES],
            me=SimpleNamespace(address="127.0.0.1", replica=False),
            endpoints=[SimpleNamespace(name="writer", vip="127.0.0.1")],
            postgres=server,
            tls=SimpleNamespace(ca=server.tls_ca),
        )

    def ctl(self, *_fields: str) -> dict[str, Any]:
        return {"fine": self.name != self.control.sick, "problems": [{"message": "the disk is full"}]}

    def drop_login(self) -> bool:
        return self.name == self.control.holder and super().drop_login()


def test_a_promotion_is_progress_while_its_agent_keeps_at_it(server: PostgresPlan) -> None:
    agents = Agents()
    status = agents.cluster()
    work = {"name": "promote", "elapsed_s": 200, "left_bytes": None}
    status["members"][0] |= {"state": "promote", "work": work}
    agents.cluster = lambda _timeout_s: status
    sign = ScriptedNode("db3", agents, server).progress_sign()

    before = sign()
    assert sign() == before
    work["elapsed_s"] = 201
    assert sign() != before


def begun(agents: Agents, name: str = "first", **changes: Any) -> Drill:
    drill = replace(Drill(name, SWITCHOVER, "alice", time.time(), time.time() + LOCK_S), **changes)
    agents.items.lock(drill)
    return drill


def drilled(agents: Agents, server: PostgresPlan, monkeypatch: pytest.MonkeyPatch) -> dict[str, Any]:
    monkeypatch.setattr("primacy.node.drill.writer._is_local", lambda _address: False)  # all of loopback is
    drill = begun(agents)
    parts = [
        threading.Thread(target=take_part, args=(ScriptedNode(n, agents, server), drill.id)) for n in NAMES
    ]
    for part in parts:
        part.start()
    Observer(ScriptedNode("db3", agents, server), drill).run()
    for part in parts:
        part.join()
    assert query(server, LEFT) == []
    agents.items.check_free("nat")
    return agents.items.reports()[0]


def test_a_clean_switchover_passes(server: PostgresPlan, monkeypatch: pytest.MonkeyPatch) -> None:
    report = drilled(Agents(), server, monkeypatch)

    assert (report["result"], report["lost_rows"], report["new_primary"]) == ("passed", 0, "db2")


def test_the_writer_can_log_in_after_a_day_of_recovery(server: PostgresPlan) -> None:
    agents = Agents()
    primary = ScriptedNode("db1", agents, server)
    primary.create_login(begun(agents, began_at=time.time() - 86400, verifier="x"))

    is_valid = query(server, "SELECT rolvaliduntil > now() FROM pg_roles WHERE rolname = 'primacy_drill'")

    primary.drop_login()
    assert is_valid == [(True,)]


def test_the_databases_own_defaults_do_not_stop_the_writer(
    server: PostgresPlan, monkeypatch: pytest.MonkeyPatch
) -> None:
    query(server, "ALTER DATABASE postgres SET default_transaction_read_only = on")
    try:
        assert drilled(Agents(), server, monkeypatch)["result"] == "passed"
    finally:
        query(server, "SET TRANSACTION READ WRITE; ALTER DATABASE postgres RESET ALL")


@pytest.mark.parametrize(
    ("published", "lost_slots", "reason"),
    [("", [], ""), ("FOR ALL TABLES", [], "FOR ALL TABLES: orders"), ("", ["cdc"], "logical slots cdc")],
)
def test_a_scheduled_drill_does_not_break_logical_replication(
    server: PostgresPlan, monkeypatch: pytest.MonkeyPatch, published: str, lost_slots: list[str], reason: str
) -> None:
    node, joined = ScriptedNode("db3", Agents(), server), list[str]()
    monkeypatch.setattr(node, "plan", lambda _kind: replace(SWITCHOVER, lost_slots=lost_slots))
    monkeypatch.setattr(node, "join", joined.append)
    monkeypatch.setattr(commands, "_node", lambda: node)
    window = "-".join(time.strftime("%H:%M", time.gmtime(time.time() + later_s)) for later_s in (-600, 3000))
    query(server, f"CREATE PUBLICATION orders {published}")
    try:
        commands.scheduled(window)
    finally:
        query(server, "DROP PUBLICATION orders")

    assert bool(joined) == (not reason)
    assert reason in node.items.reports()[0]["reasons"][0]


def test_one_missing_row_fails_the_drill(server: PostgresPlan, monkeypatch: pytest.MonkeyPatch) -> None:
    lose = "DELETE FROM primacy_drill.writes WHERE id = 1"

    report = drilled(Agents(lambda: query(server, lose)), server, monkeypatch)

    assert (report["result"], report["lost_rows"]) == ("failed", 1)


def test_a_failed_switchover_fails_the_drill(server: PostgresPlan, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail() -> None:
        raise PeerSilent("db2 does not serve", hint="")

    report = drilled(Agents(fail), server, monkeypatch)

    assert (report["result"], report["reasons"]) == ("failed", ["db1: db2 does not serve"])


def test_a_doctor_finding_on_any_node_refuses_the_drill(
    server: PostgresPlan, monkeypatch: pytest.MonkeyPatch
) -> None:
    agents = Agents(sick="db2")

    report = drilled(agents, server, monkeypatch)

    assert (report["result"], report["acknowledged_rows"], agents.epoch) == ("refused", None, 1)


def test_without_its_observer_a_drill_causes_no_fault_and_leaves_nothing(server: PostgresPlan) -> None:
    agents = Agents()
    drill = begun(agents, step="writing", until=time.time() - 1, fault_by=time.time() + 60, verifier="x")
    primary = ScriptedNode("db1", agents, server)
    primary.create_login(drill)
    agents.items.save_progress("db1", drill, "prepared")

    take_part(primary, drill.id)

    assert (query(server, LEFT), agents.epoch) == ([], 1)


def test_the_lock_admits_one_drill_until_it_expires_and_a_window_is_claimed_once() -> None:
    agents = Agents()
    expired = begun(agents, until=time.time() - 1)
    begun(agents, "second")

    with pytest.raises(DrillRefused):
        begun(agents, "third")
    with pytest.raises(DrillFailed):
        agents.items.update(expired)
    assert [agents.items.claim_window(at) for at in (100, 100, 200)] == [True, False, True]


@pytest.mark.guard
@pytest.mark.parametrize(
    "theirs", ["TABLE primacy_drill.theirs (id int)", f"VIEW public.theirs AS TABLE {nodes.TABLE}"]
)
def test_the_cleanup_drops_nothing_of_anyone_elses(server: PostgresPlan, theirs: str) -> None:
    node = ScriptedNode("db1", Agents(), server)
    node.create_login(SimpleNamespace(began_at=time.time(), verifier="secret"))
    query(server, f"CREATE {theirs}")

    with pytest.raises(psycopg.errors.DependentObjectsStillExist):
        node.drop_login()

    query(server, "DROP " + " ".join(theirs.split()[:2]))
    assert node.drop_login()
    assert query(server, LEFT) == []
