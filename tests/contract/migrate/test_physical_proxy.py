"""Clients behind the guide's HAProxy, a streaming consumer and a job follow a move from Debian 13's Patroni.

tests/lab/migrate/test_behind_haproxy.py does the same on hosts, with the commands and the roles.
"""

from __future__ import annotations

import re
import subprocess
import threading
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from itertools import count
from pathlib import Path

import psycopg
import pytest
import yaml

from primacy_base.common import adopted_settings, postgres_conf
from tests.contract.failover.test_agents import World, world
from tests.contract.postgres_nodes import MEMBERS, USER, newest_bin_dir, until
from tests.support.migration_guide import guides_proxy

from .physical_source import ADDRESSES, Operator, Server, servers
from .test_physical_patroni import LOGICAL, SLOTS, Servers, release_the_slots, rows
from .under_patroni import archives, patroni_on, running

__all__ = ["archives", "servers", "world"]
pytestmark = pytest.mark.lab

PROXY = "host=127.0.0.1 port=6000 user=client dbname=postgres sslmode=disable connect_timeout=5"
JOB = "INSERT INTO t SELECT -extract(epoch FROM clock_timestamp()) * 1000"


@pytest.fixture(scope="module")
def haproxy(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Debian's packages of HAProxy and of its libraries that this machine lacks."""
    if not (newest_bin_dir().parent / "lib/pg_cron.so").exists():
        pytest.skip("needs pg_cron")
    place = tmp_path_factory.mktemp("haproxy")
    options = (f"-oDir::Cache::archives={place}", "-oAPT::Sandbox::User=root", "-oDebug::NoLocking=true")
    only_download = ("--yes", "--download-only", "--reinstall", "--no-install-recommends")
    subprocess.run(("apt-get", "-qq", *options, "install", *only_download, "haproxy"), check=True)
    return place


@contextmanager
def proxy_on(server: Server, packages: Path) -> Iterator[None]:
    root = server.home / "haproxy"
    for package in packages.glob("*.deb"):
        subprocess.run(("dpkg-deb", "--extract", package, root), check=True)
    config = guides_proxy(ADDRESSES, MEMBERS, 5432, 8008).replace("bind :5000", "bind 127.0.0.1:6000")
    (root / "haproxy.cfg").write_text(f"global\n    maxconn 50\n{config}")
    subprocess.run(("chown", "-R", f"{USER}:", root), check=True)

    libraries = ":".join(map(str, root.glob("usr/lib/*-gnu")))
    argv = ("env", f"LD_LIBRARY_PATH={libraries}", f"{root}/usr/sbin/haproxy", "-f", f"{root}/haproxy.cfg")
    with running(server, "haproxy", *argv):
        yield


@contextmanager
def writer() -> Iterator[list[int]]:
    """Write through the proxy without waiting for the disk, and reconnect. Yields the acknowledged rows."""
    acknowledged: list[int] = []
    numbers = count(1)
    done = threading.Event()

    def write() -> None:
        while not done.wait(0.2):
            with suppress(psycopg.Error), psycopg.connect(PROXY, autocommit=True) as session:
                session.execute("SET synchronous_commit = off")
                while not done.wait(0.05):
                    row = next(numbers)
                    session.execute("INSERT INTO t VALUES (%s)", (row,))
                    acknowledged.append(row)

    thread = threading.Thread(target=write)
    thread.start()
    try:
        until(lambda: bool(acknowledged))
        yield acknowledged
    finally:
        done.set()
        thread.join()


def has_the_slot(server: Server) -> bool:
    """Patroni restarts its standby to copy the slot."""
    try:
        return bool(server.sql(LOGICAL))
    except psycopg.OperationalError:
        return False


def move_in(world: World, servers: Servers) -> Operator:
    """Give the nodes the source's settings as the role does, and a check port."""
    operator = Operator(world, servers)
    operator.build()
    described = operator.run("prepare", stdin=operator.request(wal_level="logical"))["source"]
    adopted = "".join(postgres_conf.line(*setting) for setting in described["settings"].items())
    for name, node in world.nodes.items():
        with node.plan.config_file.open("a") as conf:
            conf.write(f"wal_level = logical\n{adopted_settings.lines(adopted)}")
        agent = yaml.safe_load(world.configs[name].read_text())
        world.configs[name].write_text(yaml.safe_dump(agent | {"peers": {"check_port": 8010}}))
    operator.configure(described)
    operator.await_streaming()
    operator.run("compare", stdin=operator.request())
    return operator


def test_no_commit_is_lost_the_job_runs_and_the_consumer_misses_nothing(
    haproxy: Path, archives: dict[int, Path], world: World, servers: Servers
) -> None:
    first = servers[0]
    first.sql("ALTER ROLE client REPLICATION")
    for server in servers:
        server.sql("ALTER SYSTEM SET shared_preload_libraries = pg_cron")
    feed = first.home / "feed"
    consumer = (
        f"{newest_bin_dir()}/pg_recvlogical",
        "--start",
        "-Sfeed",
        "-F1",
        "-s1",
        f"-f{feed}",
        f"-d{PROXY}",
    )

    def consumed() -> set[int]:
        return set(map(int, re.findall(r"public.t: INSERT: i\[bigint\]:(-?\d+)\n", feed.read_text())))

    with ExitStack() as stack:
        stack.enter_context(patroni_on(servers, archives[13], {"slots": SLOTS}))
        stack.enter_context(proxy_on(first, haproxy))
        until(lambda: all(map(has_the_slot, servers)))
        first.sql("CREATE EXTENSION pg_cron")
        first.sql(f"SELECT cron.schedule('* * * * *', '{JOB}')")

        with writer() as acknowledged:
            stack.enter_context(running(first, "pg_recvlogical", *consumer))
            operator = move_in(world, servers)
            [(copied_at,)] = first.sql("SELECT pg_current_wal_lsn()")
            until(lambda: bool(first.sql(f"{LOGICAL} AND restart_lsn >= '{copied_at}'")))
            release_the_slots(operator)

            begun = operator.run("begin")
            operator.do(begun["action"]["before_4_1"])
            answer = operator.run("complete", f"--token={begun['token']}")
            primary = world.nodes[answer["primary"]]
            on_the_source = rows(primary)
            until(lambda: acknowledged[-1] not in on_the_source)

        until(lambda: min(rows(primary)) not in on_the_source)  # the job's rows are negative
        written = rows(primary)
        until(lambda: consumed() >= written)
        assert (answer["notes"], set(acknowledged) - written) == ([], set())
