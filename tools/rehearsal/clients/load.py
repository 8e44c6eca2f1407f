"""Generate more load than two cores can handle: pgbench, CPU hogs and lock contention."""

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
CONNECTIONS = CLIENTS + LOCKERS + 70  # required max_connections, with room for the server and operators
PREPARE_S = 180
STEADY_CLIENTS, WARM_S, COUNT_S = 4, 3, 10

# Every pgbench transaction has to wait for this lock.
STORM = "begin;\nlock table pgbench_branches in access exclusive mode;\nselect pg_sleep(0.005);\ncommit;\n"
HEAVY = "select count(*) from generate_series(1, 3000) a, generate_series(1, 3000) b where a # b = 7;"
ANALYSTS = 8
HOG = "for n in $(seq {count}); do timeout {seconds:.0f} sh -c 'while :; do :; done' & done; wait"

# pgbench does not reconnect, so it is started again until standard input is closed.
CONTINUOUS = f"""
printf %s "$1" >/tmp/load.sql
while :; do
  pgbench -n -c {STEADY_CLIENTS} -T 3600 -P 1 --progress-timestamp ${{1:+-M prepared -f /tmp/load.sql}} \\
    service=writer
  sleep 0.2
done >/tmp/load.log 2>&1 &
cat; kill -STOP $!; pkill -P $!; kill -KILL $!
"""


def prepare(cluster: Cluster, scale: int = SCALE, timeout_s: float = PREPARE_S) -> None:
    """Create the pgbench tables, unless they exist at this scale."""
    steps = "dtgvp" if scale == SCALE else "dtGvp"  # generate large tables on the server
    words = ("pgbench", "-i", "-q", "-I", steps, "-s", str(scale), "service=writer")
    made = "select count(*) from pgbench_branches"
    found = cluster.lab.execute(cluster.app, "psql", "-XAtqc", made, "service=writer", check=False)
    if found.strip() != str(scale):
        cluster.lab.execute(cluster.app, *words, timeout_s=timeout_s)


def per_second(cluster: Cluster, seconds: int = COUNT_S) -> float:
    """Return the throughput of a few unthrottled clients. Call `prepare` first."""
    words = ("pgbench", "-n", "-T", str(seconds), "-c", str(STEADY_CLIENTS), "service=writer")
    said = cluster.lab.execute(cluster.app, *words, timeout_s=seconds + 120)
    return float(re.findall(r"^tps = ([\d.]+)", said, re.MULTILINE)[-1])


@contextmanager
def continuous(cluster: Cluster, script: str = "") -> Iterator[None]:
    """Run a few unthrottled clients during the block, across failovers. Without `script`, call `prepare`."""
    app = cluster.lab.named(cluster.app)
    command = cluster.lab.command("exec", app, "--", "sh", "-c", CONTINUOUS, "sh", script)
    with subprocess.Popen(command, stdin=subprocess.PIPE, stderr=subprocess.DEVNULL):
        yield


def rates(cluster: Cluster) -> list[tuple[float, float]]:
    """Return the end of each second of the `continuous` load, and its transactions."""
    text = cluster.lab.execute(cluster.app, "cat", "/tmp/load.log")  # noqa: S108  # on a lab host
    return [(float(at), float(rate)) for at, rate in re.findall(r"progress: (\S+) s, (\S+) tps", text)]


@contextmanager
def load(cluster: Cluster, primary: str, seconds: float) -> Iterator[None]:
    """Run the load for `seconds`, alongside the block. Call `prepare` first."""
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
                    f"the load generator exited with {process.returncode}: {said.strip()[-500:]}",
                    hint=f"It needs max_connections {CONNECTIONS}; `./run measure` sets that.",
                )
    finally:
        for process in started:
            if process.poll() is None:
                process.kill()
                process.wait()


@contextmanager
def heavy_queries(cluster: Cluster, seconds: float) -> Iterator[None]:
    """Run heavy queries continuously during the block, which starts once all sessions are connected."""
    bench = f"exec pgbench -n -T {seconds:.0f} -c {ANALYSTS} -f /tmp/heavy.sql service=writer"
    words = f"printf '%s' '{HEAVY}' >/tmp/heavy.sql; {bench}"
    command = cluster.lab.command("exec", cluster.app, "--", "sh", "-c", words)
    connected = "select count(*) from pg_stat_activity where application_name = 'pgbench'"
    quiet = subprocess.DEVNULL
    process = subprocess.Popen(command, stdin=quiet, stdout=quiet, stderr=quiet)
    try:
        primary = cluster.primary()
        wait_for("heavy queries", lambda: cluster.try_query(primary, connected) == str(ANALYSTS), PREPARE_S)
        yield
    finally:
        process.kill()
        process.wait()
