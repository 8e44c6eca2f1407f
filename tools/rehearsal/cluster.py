"""A whole cluster in the lab: built by the project's own playbooks, looked at by failoverctl."""

from __future__ import annotations

import json
import subprocess
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from ec2_lab.image.recipe import DEBIAN_OF, POSTGRES
from rehearsal.errors import BuildFailed
from rehearsal.lab import Lab
from rehearsal.waiting import wait_for

ORDER_S = 180.0  # for how long an order is given again
CHANGE_S = 900.0
ROOT = Path(__file__).resolve().parents[2]
AGENT_SOCKET = "/run/failover-agent/control.sock"
SPEEDUPS = ("ANSIBLE_ACTION_PLUGINS", "ANSIBLE_CONNECTION_PLUGINS")  # as `./run` sets them
Say = Callable[[str], None]
Status = dict[str, Any]


@dataclass(frozen=True, slots=True)
class ClusterSpec:
    """What `./run cluster` was asked for."""

    nodes: int = 2
    stack: str = "pgpool"
    mode: str = ""  # empty: the playbooks' default
    profile: str = "balanced"
    max_connections: int = 0  # 0: the playbooks' default
    postgres: int = 0  # its major version; 0: the playbooks' default
    pooler: str = ""  # empty: the playbooks' default for this stack
    settings: Mapping[str, str] = field(default_factory=dict)  # of PostgreSQL
    timings: Mapping[str, float] = field(default_factory=dict)  # laid over the profile's
    backup: bool = False
    plain_ansible: bool = False  # without tools/ansible_speedups, which `./run` enables

    @property
    def debian(self) -> int:
        """The release that hosts must run for that PostgreSQL."""
        return DEBIAN_OF[self.postgres or POSTGRES]

    def extra_vars(self) -> list[str]:
        given = {
            "primacy_node_count": str(self.nodes),
            "ha_stack": self.stack,
            "primacy_pooler": self.pooler,
            "primacy_mode": self.mode,
            "primacy_profile": self.profile,
            "primacy_backup": "true" if self.backup else "",
            "postgresql_max_connections": str(self.max_connections or ""),
            "postgresql_version": str(self.postgres or ""),
            "provision_image_name": f"debian-{self.debian}-amd64-*" if self.postgres else "",
        }
        words = [word for key, value in given.items() if value for word in ("-e", f"{key}={value}")]
        if self.settings:
            words += ["-e", json.dumps({"postgresql_settings": dict(self.settings)})]
        if self.timings:
            words += ["-e", json.dumps({"failover_agent_timings": dict(self.timings)})]
        return words


@dataclass(frozen=True, slots=True)
class Cluster:
    lab: Lab
    app: str = "app1"
    inventory: str = "inventory/lab"

    def play(self, playbook: str, spec: ClusterSpec, say: Say, log: Path, *words: str) -> dict[str, int]:
        """Run a playbook of ours to its end, with further `words` of ansible-playbook; returns the totals
        of its recap by word.

        Every task's name goes to `say`, everything to `log`. Where `say` raises, the playbook ends there.
        """
        command = [
            "ansible-playbook",
            f"playbooks/{playbook}",
            "-i",
            self.inventory,
            *spec.extra_vars(),
            *words,
        ]
        environment = self.lab.environment() | {"ANSIBLE_FORCE_COLOR": "0"}
        with log.open("w") as kept:
            process = subprocess.Popen(
                command,
                cwd=ROOT,
                env=without_speedups(environment) if spec.plain_ansible else environment,
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                text=True,
            )
            assert process.stdout is not None, "opened as a pipe"
            try:
                for line in process.stdout:
                    kept.write(line)
                    if line.startswith(("TASK [", "PLAY [")):
                        say(line.split("[", 1)[1].rsplit("]", 1)[0])
            except Exception:
                process.terminate()  # it ends its workers, too
                process.wait()
                raise
        if process.wait():
            raise BuildFailed(
                f"playbooks/{playbook} failed:\n{_last_failure(log)}",
                hint=f"The whole of it stands in {log}.",
            )
        return recap(log.read_text())

    def status(self) -> Status | None:
        """What failoverctl says on the first node that answers, None when none does."""
        return next((seen for node in self.lab.running("db") if (seen := self.status_of(node))), None)

    def status_of(self, node: str) -> Status | None:
        """What `failoverctl status --json` prints on `node`, None when its agent does not answer.

        Asked for without a process: polls on a busy machine must not be what makes it busy.
        """
        seen = self.lab.get(node, AGENT_SOCKET, "/cluster")
        return seen if isinstance(seen, dict) and "members" in seen else None

    def mode(self) -> str:
        """The mode that the cluster is in: async, quorum or strict."""
        return str(wait_for("a node's status", self.status, timeout_s=60)["mode"])

    def order(self, node: str, *words: str) -> None:
        """failoverctl on `node`, again while it is refused.

        As a person would: the agent of a busy node answers late, and a refusal has changed nothing.
        """
        wait_for(f"failoverctl {' '.join(words)}", lambda: self._taken(node, *words) is not None, ORDER_S)

    def switch_over(self, to: str) -> str:
        """Ordered of whoever is primary, until `to` is; what failoverctl said of it, as JSON.

        Refused for a moment is a standby that streams anew, or whose agent answered late.
        """

        def ordered() -> str | None:
            primary = self.primary()
            return "" if primary == to else self._taken(primary, "switchover", "--to", to, "--yes", "--json")

        return wait_for(f"a switchover to {to} to be taken", ordered, ORDER_S)

    def _taken(self, node: str, *words: str) -> str | None:
        """What failoverctl printed; None where it refused, which is told."""
        try:
            return self.lab.execute(node, "failoverctl", *words, timeout_s=120)
        except BuildFailed as refused:
            print(refused)
            return None

    def switch_mode(self, mode: str) -> None:
        """As a person does, at run time; returns when it is in force."""
        self.order(self.primary(), "config", "--mode", mode)
        wait_for(f"mode {mode}", lambda: self.mode() == mode, timeout_s=60)

    def primary(self) -> str:
        """The node that serves as primary now; waits for one."""
        return wait_for("a primary", lambda: _primary(self.status()), timeout_s=120)

    def successor(self) -> str:
        """A standby whom a switchover may name; waits for one: who has just come back may not claim yet."""

        def found() -> str | None:
            status = self.status()
            if status is None:
                return None
            may_claim = (status["sync"] or {}).get("may_claim", ())  # empty: in mode async anybody may
            streaming = (str(m["name"]) for m in status["members"] if m["state"] == "streaming")
            return next((name for name in streaming if not may_claim or name in may_claim), None)

        return wait_for("a standby that may take over", found, timeout_s=120)

    def wait_until_healthy(self, nodes: int, timeout_s: float = 240) -> Status:
        """One primary running that can be replaced, all others streaming, its endpoints routed to it."""

        def whole() -> Status | None:
            status = self.status()
            return status if status is not None and is_healthy(status, nodes) else None

        return wait_for(f"{nodes} nodes running and streaming", whole, timeout_s)

    def wait_until_streaming(self, node: str, since: float, timeout_s: float = 240) -> float:
        """Seconds from `since` (time.time()) until `node` streams again."""
        wait_for(f"{node} streaming", lambda: _state(self.status(), node) == "streaming", timeout_s)
        return time.time() - since

    def alarms(self, node: str) -> list[str] | None:
        """What `node` is alarmed about, as the others hear it; None while nobody hears it."""
        status = self.status()
        members = status["members"] if status else []
        return next((m.get("alarms") for m in members if m["name"] == node), None)

    def ask(self, node: str, statement: str, database: str = "postgres") -> str:
        """What the server on `node` answers its superuser; empty when it does not."""
        words = ("psql", "-h", "/run/postgresql", "-d", database, "-XAtqc", statement)
        return self.as_superuser(node, *words, check=False).strip()

    def change(self, statement: str) -> None:
        """On the primary, in the database `postgres`. Raises BuildFailed."""
        self.as_superuser(
            self.primary(), "psql", "-h", "/run/postgresql", "-Xqc", statement, timeout_s=CHANGE_S
        )

    def settle(self) -> None:
        """Until every node has all that was written on its disk, so that nothing earlier is measured."""
        self.change("checkpoint")
        primary = self.primary()
        replayed = "select bool_and(replay_lsn = pg_current_wal_lsn()) from pg_stat_replication"
        wait_for("standbys to replay", lambda: self.ask(primary, replayed) == "t", CHANGE_S)
        for node in self.nodes().keys() - {primary}:
            self.as_superuser(node, "psql", "-h", "/run/postgresql", "-Xqc", "checkpoint", timeout_s=CHANGE_S)

    def journal(self, node: str, since: float, unit: str = "failover-agent") -> str:
        return self.lab.execute(node, "journalctl", "-u", unit, "-o", "cat", f"--since=@{since:.3f}")

    def as_superuser(self, node: str, *words: str, check: bool = True, timeout_s: float = 30) -> str:
        """A client program on `node`, whose sessions a standby takes whatever the databases' defaults are."""
        options = "PGOPTIONS=-c default_transaction_isolation=read\\ committed"
        command = ("runuser", "-u", "postgres", "--", "env", options, *words)
        return self.lab.execute(node, *command, check=check, timeout_s=timeout_s)

    def nodes(self) -> dict[str, str]:
        """Addresses of the database nodes by name."""
        return {h["name"]: h["private_ip"] for h in self.lab.hosts() if h["name"].startswith("db")}


def without_speedups(environment: Mapping[str, str]) -> dict[str, str]:
    """The environment in which Ansible runs as it does for users."""
    return {name: value for name, value in environment.items() if name not in SPEEDUPS}


def is_healthy(status: Status, nodes: int) -> bool:
    """Where commits wait for standbys, one at least vouches: else nobody but the holder may claim.

    → three volumes hung one after the other; both standbys stood back, as who gave a lease up does for 30 s.
    """
    states = sorted(member["state"].replace("delayed", "streaming") for member in status["members"])
    led = [
        e for e in status["endpoints"] if e.get("leads_to", "primary") == "primary"
    ]  # a42a8e5 tells no other
    routed = all(endpoint["target"] == status["holder"] for endpoint in led)
    vouched = nodes == 1 or status["sync"] is None or bool(status["sync"]["members"])
    return states == ["running"] + ["streaming"] * (nodes - 1) and routed and vouched


def recap(output: str) -> dict[str, int]:
    """Sums of ok, changed, failed … over the hosts of a playbook's recap."""
    totals: dict[str, int] = {}
    for line in output.rpartition("PLAY RECAP")[2].splitlines():
        for word in line.partition(" : ")[2].split():
            key, _, value = word.partition("=")
            totals[key] = totals.get(key, 0) + int(value)
    return totals


def _primary(status: Status | None) -> str | None:
    members = status["members"] if status else []
    return next((str(m["name"]) for m in members if m["role"] == "primary" and m["state"] == "running"), None)


def _state(status: Status | None, node: str) -> str | None:
    members = status["members"] if status else []
    return next((str(m["state"]) for m in members if m["name"] == node), None)


def _last_failure(log: Path) -> str:
    lines = log.read_text().splitlines()
    failed = [i for i, line in enumerate(lines) if line.startswith(("fatal:", "[ERROR]", "ERROR"))]
    start = failed[0] if failed else max(0, len(lines) - 30)
    return "\n".join(line[:600] for line in lines[start : start + 25])
