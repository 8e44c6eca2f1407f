"""The region drill with two real servers that switch over, one per cluster. The agents are scripted."""

from __future__ import annotations

import shutil
import socket
import subprocess
import tempfile
import threading
import time
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import psycopg
import pytest

from primacy.node.drill import node as nodes
from primacy.node.drill.items import LOCK_S, Drill, DrillItems
from primacy.node.drill.observer import Observer
from primacy.node.drill.participant import take_part
from primacy.node.drill.plan import Plan
from tests.contract.postgres_nodes import newest_bin_dir
from tests.support import pair_status
from tests.support.certificates import Authority
from tests.support.memory import MemoryLeaseStore
from tests.support.postgres_plan import PLAN
from tests.support.postgres_versions import major_version

pytestmark = [pytest.mark.slow, pytest.mark.needs("root")]

ADDRESSES = {"shop": "127.0.0.1", "far": "127.0.0.2"}
REGION = Plan("region", "db1", "db1", "db1", "far.db1", epoch=1, mode="async", hold_s=2, notices=["now"])


class Pair(nodes.Node):
    """The only node of `shop`, whose commands act on both servers."""

    def __init__(self, place: Path, port: int) -> None:
        self.place, self.port, self.writer, self.switched = place, port, "shop", list[str]()
        self.name, self.control, self.items = "db1", self, DrillItems(MemoryLeaseStore(), time.time)
        version, ca = major_version(newest_bin_dir()), place / "ca.crt"
        self.postgres = replace(PLAN, version=version, socket_dir=place / "shop", port=port, tls_ca=ca)
        here, there = ([SimpleNamespace(name="db1", address=address)] for address in ADDRESSES.values())
        self.config = SimpleNamespace(
            cluster="shop",
            members=here,
            counting=here,
            partner=SimpleNamespace(cluster="far", members=there),
            endpoints=[SimpleNamespace(name="writer", vip="unused")],
            postgres=self.postgres,
            tls=SimpleNamespace(ca=ca),
        )

    def run(self, program: str, cluster: str, *args: str) -> None:
        command = (newest_bin_dir() / program, "-D", self.place / cluster, *args)
        subprocess.run(command, user="postgres", cwd="/", check=True, stdout=subprocess.DEVNULL)

    def start(self, cluster: str, follows: str = "") -> None:
        data = self.place / cluster
        options = f"-F -h {ADDRESSES[cluster]} -p {self.port} -k {data}"
        if follows:
            (data / "standby.signal").touch()
            shutil.chown(data / "standby.signal", "postgres")
            options += f" -c primary_conninfo='host={self.place / follows} port={self.port}'"
        self.run("pg_ctl", cluster, "start", "-l", f"{data}.log", "-o", options)

    def cluster(self, _timeout_s: float = 0) -> dict[str, Any]:
        return pair_status.status("writer" if self.writer == "shop" else "standby")

    def ctl(self, *args: str, **_options: float) -> dict[str, Any]:
        if args[:3] == ("region", "switchover", "--to"):
            old, new = self.writer, args[3]
            self.run("pg_ctl", old, "stop", "-m", "fast")
            self.run("pg_ctl", new, "promote")
            self.start(old, follows=new)
            self.writer = new
            self.switched.append(new)
        return {"fine": True, "problems": []}

    def drilled(self) -> dict[str, Any]:
        drill = Drill("first", REGION, "alice", time.time(), time.time() + LOCK_S)
        self.items.lock(drill)
        part = threading.Thread(target=take_part, args=(self, drill.id))
        part.start()
        Observer(self, drill).run()
        part.join()
        return self.items.reports()[0]


@pytest.fixture
def pair() -> Iterator[Pair]:
    with tempfile.TemporaryDirectory(prefix="pg-drill-") as name, socket.socket() as free:
        free.bind(("127.0.0.1", 0))
        place = Path(name)
        both = Pair(place, free.getsockname()[1])
        free.close()
        certificate, key = Authority(place).certificate("db1", "127.0.0.1")
        for path in (place, certificate, key):
            shutil.chown(path, "postgres", "postgres")
        both.run("initdb", "shop", "--no-sync", "--auth-local=trust", "--auth-host=scram-sha-256")
        with (place / "shop/postgresql.conf").open("a") as settings:
            settings.write(
                f"ssl=on\nssl_cert_file='{certificate}'\nssl_key_file='{key}'\nwal_keep_size=1GB\n"
            )
        both.start("shop")
        both.run("pg_basebackup", "far", "-h", str(place / "shop"), "-p", str(both.port), "-N", "-cfast")
        (place / f"far/.s.PGSQL.{both.port}.lock").unlink()
        both.start("far", follows="shop")
        yield both
        for cluster in ADDRESSES:
            both.run("pg_ctl", cluster, "stop", "-m", "immediate")


def test_the_drill_writes_in_both_clusters_and_reports_each_pause(pair: Pair) -> None:
    report = pair.drilled()

    assert (report["result"], report["lost_rows"], pair.switched) == ("passed", 0, ["far", "shop"])
    assert [0 < pause <= report["outage_s"] for pause in report["pauses_s"]] == [True, True]


def test_nothing_is_switched_if_the_partner_would_refuse_the_drills_client(
    pair: Pair, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("primacy.node.drill.observer.STEP_S", 5)
    (pair.place / "far/pg_hba.conf").write_text("local all all trust\n")
    with psycopg.connect(host=str(pair.place / "far"), port=pair.port, user="postgres") as session:
        session.execute("SELECT pg_reload_conf()")

    report = pair.drilled()

    assert (report["result"], pair.switched) == ("refused", [])
    assert "primacy_client_cidrs" in report["reasons"][0]
