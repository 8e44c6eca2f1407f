"""More work than two cores can do: pgbench, programs that burn time, clients that lock each other out."""

from __future__ import annotations

import re
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager

from rehearsal.cluster import Cluster
from rehearsal.errors import BuildFailed
from rehearsal.waiting import wait_for

CLIENTS = 200
LOCKERS = 30
HOGS = 4
SCALE = 5
CONNECTIONS = CLIENTS + LOCKERS + 70  # what max_connections must be: ours, the server's own, people's
PREPARE_S = 180
STEADY_CLIENTS, WARM_S, COUNT_S = 4, 3, 10

# Everybody who moves money waits for whoever has the lock.
STORM = "begin;\nlock table pgbench_branches in access exclusive mode;\nselect pg_sleep(0.005);\ncommit;\n"
HEAVY = "select count(*) from generate_series(1, 3000) a, generate_series(1, 3000) b where a # b = 7;"
ANALYSTS = 8
HOG = "for n in $(seq {count}); do timeout {seconds:.0f} sh -c 'while :; do :; done' & done; wait"


def prepare(cluster: Cluster, scale: int = SCALE, timeout_s: float = PREPARE_S) -> None:
    """The tables of pgbench, made once."""
    steps = "dtgvp" if scale == SCALE else "dtGvp"  # the server makes large tables itself
    words = ("pgbench", "-i", "-q", "-I", steps, "-s", str(scale), "service=writer")
    made = "select count(*) from pgbench_branches"
    found = cluster.lab.execute(cluster.app, "psql", "-XAtqc", made, "service=writer", check=False)
    if found.strip() != str(scale):
        cluster.lab.execute(cluster.app, *words, timeout_s=timeout_s)


def per_second(cluster: Cluster, seconds: int = COUNT_S) -> float:
    """Transactions of a few clients that never rest; `prepare` was called before."""
    words = ("pgbench", "-n", "-T", str(seconds), "-c", str(STEADY_CLIENTS), "service=writer")
    said = cluster.lab.execute(cluster.app, *words, timeout_s=seconds + 120)
    return float(re.findall(r"^tps = ([\d.]+)", said, re.MULTILINE)[-1])


@contextmanager
def load(cluster: Cluster, primary: str, seconds: float) -> Iterator[None]:
    """The load while the block runs, for `seconds`; `prepare` was called before."""
    lab, bench = cluster.lab, f"pgbench -n -T {seconds:.0f} -j 2"
    storm = (
        f"printf '%s' '{STORM}' >/tmp/storm.sql; exec {bench} -c {LOCKERS} -f /tmp/storm.sql service=writer"
    )
    commands = (
        lab.command("exec", primary, "--", "sh", "-c", HOG.format(count=HOGS, seconds=seconds)),
        lab.command("exec", cluster.app, "--", "sh", "-c", f"exec {bench} -c {CLIENTS} service=writer"),
        lab.command("exec", cluster.app, "--", "sh", "-c", storm),
    )
    started = [
        subprocess.Popen(
            command,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.PIPE,
            text=True,
        )
        for command in commands
    ]
    try:
        yield
        for process in started:
            _, said = process.communicate(timeout=seconds + 120)
            if process.returncode:
                raise BuildFailed(
                    f"the load ended with {process.returncode}: {said.strip()[-500:]}",
                    hint=f"It needs max_connections {CONNECTIONS}; `./run measure` asks for that.",
                )
    finally:
        for process in started:
            if process.poll() is None:
                process.kill()
                process.wait()


@contextmanager
def heavy_queries(cluster: Cluster, seconds: float) -> Iterator[None]:
    """Sessions that run one after the other while the block runs; it begins when all are connected."""
    bench = f"exec pgbench -n -T {seconds:.0f} -c {ANALYSTS} -f /tmp/heavy.sql service=writer"
    words = f"printf '%s' '{HEAVY}' >/tmp/heavy.sql; {bench}"
    command = cluster.lab.command("exec", cluster.app, "--", "sh", "-c", words)
    connected = "select count(*) from pg_stat_activity where application_name = 'pgbench'"
    quiet = subprocess.DEVNULL
    process = subprocess.Popen(command, stdin=quiet, stdout=quiet, stderr=quiet)
    try:
        primary = cluster.primary()
        wait_for("heavy queries", lambda: cluster.ask(primary, connected) == str(ANALYSTS), PREPARE_S)
        yield
    finally:
        process.kill()
        process.wait()
