"""Sessions that notice every interruption, and agents that are slow to restart."""

from __future__ import annotations

import uuid
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from rehearsal.cluster import Cluster
from rehearsal.waiting import wait_for

SLOW_S = 6  # longer than the lease of `fast` and of `balanced`
DROP_IN = "/run/systemd/system/failover-agent.service.d"


@contextmanager
def busy_session(cluster: Cluster, conninfo: str) -> Iterator[Callable[[], str]]:
    """A session on the application host that queries 20 times a second, so a closed gate resets it.

    Yields a function that returns why the session ended, or "" while it lasts.
    """
    name = f"/run/session-{uuid.uuid4().hex}"

    def shell(script: str) -> str:
        return cluster.lab.execute(cluster.app, "sh", "-c", script, check=False).strip()

    psql = f"psql '{conninfo}' -XAt -f {name}.sql >{name}.out 2>{name}.err </dev/null"
    shell(rf"printf '%s\n' 'select 1 \watch 0.05' >{name}.sql; setsid {psql} & echo $! >{name}.pid")
    try:
        wait_for("the session to begin", lambda: bool(shell(f"head -1 {name}.out")), 60)
        yield lambda: shell(f"cat {name}.err; kill -0 $(cat {name}.pid) || echo psql has exited")
    finally:
        shell(f"kill $(cat {name}.pid); rm {name}.*")


def restart_agent(cluster: Cluster, node: str, *options: str) -> None:
    cluster.lab.execute(node, "systemctl", "restart", *options, "failover-agent", timeout_s=150)


@contextmanager
def slow_start(cluster: Cluster, node: str) -> Iterator[None]:
    """Each start of the node's agent takes SLOW_S longer, as on an overloaded host."""
    write = (
        rf"mkdir -p {DROP_IN}; printf '[Service]\nExecStartPre=+/bin/sleep {SLOW_S}\n' >{DROP_IN}/slow.conf"
    )
    cluster.lab.execute(node, "sh", "-c", f"{write}; systemctl daemon-reload")
    try:
        yield
    finally:
        cluster.lab.execute(node, "sh", "-c", f"rm {DROP_IN}/slow.conf; systemctl daemon-reload")
