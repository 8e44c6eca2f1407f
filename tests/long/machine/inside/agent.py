"""Runs in the agent's real unit, with its real memory code and session probe, but without a lease.

At each SIGUSR1 it does what the agent needs memory for, and reports the counts in rounds.json.
"""

import json
import signal
import threading
from pathlib import Path

from failover_agent.adapters.linux.memory import lock_pages
from failover_agent.adapters.linux.systemd import NotifySupervisor
from failover_agent.adapters.probes import sessions
from primacy_base.common import programs
from primacy_base.common.threads import use_small_stacks
from tests.support.postgres_plan import PLAN

RUN = Path("/run/failover-agent")
ALLOCATED_BYTES = 100 << 20  # more than the lead that a small process has over a backend
THREADS = 16


def work() -> None:
    memory = bytes(ALLOCATED_BYTES)
    go_on = threading.Event()
    try:
        for _ in range(THREADS):
            threading.Thread(target=go_on.wait).start()
        if not programs.run(("true",), timeout_s=600).ok:
            raise OSError("true failed")
    finally:
        go_on.set()
        del memory


def is_server_answering() -> bool:
    probe = sessions.SessionProbe(PLAN)
    probe.round(0)
    while probe.unanswered:
        probe.round(0)
    return probe.answered > 0


def main() -> None:
    signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGUSR1})
    use_small_stacks()
    if not Path("/run/unprotected").exists():
        lock_pages()

    supervisor = NotifySupervisor()
    counts = {"rounds": 0, "failures": 0, "answered": 0}
    while True:
        try:
            work()
        except (MemoryError, OSError, RuntimeError):
            counts["failures"] += 1

        counts["rounds"] += 1
        counts["answered"] += is_server_answering()
        (RUN / "rounds.new").write_text(json.dumps(counts))
        (RUN / "rounds.new").replace(RUN / "rounds.json")
        supervisor.notify_ready("running")
        signal.sigwait({signal.SIGUSR1})


if __name__ == "__main__":
    main()
