"""Exhausts the guest's memory in several ways, and prints what happened. It ends with a kernel panic."""

import contextlib
import json
import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import psycopg

from primacy_base.hosts import memory

QUERY = "select cardinality(array_agg(repeat('x', 100000))) from generate_series(1, 100000)"
AGENT = "failover-agent.service"
SESSIONS = 6

Figures = dict[str, Any]


def shell(command: str) -> str:
    return subprocess.run(command, shell=True, check=True, stdout=subprocess.PIPE, text=True).stdout.strip()  # noqa: S602


def number(file: str, name: str) -> int:
    return int(re.findall(rf"(?m)^{name}:?\s+(\d+)", Path(file).read_text())[0])


def wait_for(condition: Callable[[], object]) -> None:
    while not condition():
        time.sleep(0.5)


def connect() -> psycopg.Connection[Any]:
    return psycopg.connect("host=/run/postgresql user=postgres options='-c role=app'", autocommit=True)


def outcome(session: psycopg.Connection[Any], statement: str = QUERY) -> str:
    """Return the SQLSTATE, or `lost` if the backend died."""
    try:
        session.execute(statement)
    except psycopg.Error as error:
        return error.sqlstate or "lost"
    return "00000"


def start_server() -> None:
    shell("touch /run/failover-agent/may-start; systemctl start primacy-postgresql")


def rounds() -> dict[str, int]:
    return dict(json.loads(Path("/run/failover-agent/rounds.json").read_text()))


def let_agent_work() -> None:
    earlier = rounds()["rounds"]
    os.kill(pid_of(AGENT), signal.SIGUSR1)
    wait_for(lambda: rounds()["rounds"] > earlier)


def occupy(mib: int) -> None:
    """Charge memory to PostgreSQL's unit, like filled buffers. Filling it by queries would take minutes."""
    with psycopg.connect("host=/run/postgresql user=postgres") as session:
        session.execute(f"copy (select where false) to program 'fallocate -l {mib}M /dev/shm/occupied'")


def pid_of(unit: str) -> int:
    """Return the unit's oldest process, or 0. It starts no program."""
    with contextlib.suppress(OSError):
        listed = Path("/sys/fs/cgroup/system.slice", unit, "cgroup.procs").read_text()
        return min(map(int, listed.split()), default=0)
    return 0


def state() -> Figures:
    let_agent_work()
    agent = pid_of(AGENT)
    return rounds() | {
        "agent": agent,
        "agent_code_kib": number(f"/proc/{agent}/status", "RssFile"),
        "postmaster": pid_of(memory.SERVER),
        "kills": number("/proc/vmstat", "oom_kill"),
        "read_mib": number("/proc/vmstat", "pgpgin") // 1024,
        "committed_mib": memory.read().committed_mib,
    }


def booted() -> Figures:
    shell("mount -o remount,size=90% /dev/shm")
    start_server()
    idle = memory.read()
    occupy(idle.left_mib - 120)
    return {
        "idle_committed_mib": idle.committed_mib,
        "total_mib": idle.total_mib,
        "commit_limit_mib": idle.commit_limit_mib,
        "unit_limit": Path("/sys/fs/cgroup/system.slice", memory.SERVER, "memory.max").read_text().strip(),
        "agent_min": number_in(f"/sys/fs/cgroup/system.slice/{AGENT}/memory.min"),
        "slice_min": number_in("/sys/fs/cgroup/system.slice/memory.min"),
        "panic_on_oops": number_in("/proc/sys/kernel/panic_on_oops"),
    }


def number_in(file: str) -> int:
    return int(Path(file).read_text())


def one_query() -> Figures:
    with connect() as session, connect() as other:
        return {"query": outcome(session), "afterwards": [outcome(s, "select 1") for s in (session, other)]}


def many_queries() -> Figures:
    sessions = [connect() for _ in range(SESSIONS)]
    with ThreadPoolExecutor(SESSIONS) as pool:
        outcomes = list(pool.map(outcome, sessions))
    for session in sessions:
        session.close()
    return {"queries": outcomes}


def held() -> Figures:
    """Idle sessions keep all memory, until the postmaster cannot even fork."""
    sessions = [connect() for _ in range(SESSIONS)]
    settings = 0
    for kilobytes in (4000, 400, 40):
        result = "00000"
        while result == "00000":
            settings += 1
            value = f"repeat(repeat('x', 1000), {kilobytes})"
            statement = f"select set_config('held.v{settings}', {value}, false) is null"
            result = outcome(sessions[settings % SESSIONS], statement)

    refusal = ""
    while not refusal:
        try:
            sessions.append(connect())
        except psycopg.Error as error:
            refusal = str(error)

    figures = {
        "refusal": refusal,
        "exhausted": state(),
        "ssh": shell(
            "ssh -q -i /home/admin/.ssh/id_ed25519 -o StrictHostKeyChecking=no"
            " -o KexAlgorithms=curve25519-sha256 admin@127.0.0.1 sudo id -u || true"
        ),
    }
    for session in sessions:
        session.close()
    return figures


def unit_limit_only() -> Figures:
    """As in a cluster that has not asked for strict overcommit."""
    shell("python3 -I /usr/local/lib/primacy-memory.py --overcommit system")
    occupy(memory.unit_limit_mib(memory.read()) - 70)
    result = outcome(connect())
    wait_for(lambda: not pid_of(memory.SERVER))
    return {"query": result, "commit_limit_mib": memory.read().commit_limit_mib}


def unprotected() -> Figures:
    """Watch until the agent's code is evicted, and end the query then: the guest might never recover."""
    shell(
        f"touch /run/unprotected; systemctl restart {AGENT};"
        f" systemctl set-property --runtime {AGENT} MemoryMin=0;"
        f" systemctl set-property --runtime {memory.SERVER} MemoryMax=infinity"
    )
    start_server()
    status = f"/proc/{pid_of(AGENT)}/status"
    code_kib = [number(status, "RssFile")]
    session = connect()
    backend = session.info.backend_pid
    with ThreadPoolExecutor(1) as pool:
        query = pool.submit(outcome, session)
        while not query.done() and code_kib[-1] > code_kib[0] * 3 // 4:
            time.sleep(0.5)
            code_kib.append(number(status, "RssFile"))
        with contextlib.suppress(ProcessLookupError):
            os.kill(backend, signal.SIGKILL)
    return {"first_code_kib": code_kib[0], "least_code_kib": min(code_kib)}


def main() -> None:
    if "primacy.test-guest" not in Path("/proc/cmdline").read_text().split():
        sys.exit("This program crashes the machine. It runs only in the guest of tests/long/machine.")

    before: Figures = {}
    for scene in (booted, one_query, many_queries, held, unit_limit_only, unprotected):
        began = time.monotonic()
        figures = scene() | {"took_s": round(time.monotonic() - began)}
        after = state()
        print("SCENE", scene.__name__, json.dumps(figures | {"before": before, "after": after}), flush=True)
        before = after
    print("PANIC", flush=True)
    time.sleep(1)  # for the serial port
    Path("/proc/sysrq-trigger").write_text("c")


if __name__ == "__main__":
    main()
