"""Local checks: PostgreSQL and its data, certificate, disk, gate, systemd units and the agent's problems."""

from __future__ import annotations

import time
from collections.abc import Callable

from failover_agent.adapters.linux.clock import SystemClock
from failover_agent.adapters.linux.gate import NftGate
from failover_agent.adapters.linux.systemd import Unit, unit_states
from failover_agent.adapters.pacemaker import inspect as pacemaker_state
from failover_agent.adapters.postgres import LocalPostgres
from failover_agent.adapters.postgres.data_dir.interrupted import is_half_rewound
from failover_agent.adapters.postgres.data_dir.on_disk import refuse_half_cloned
from failover_agent.config import Config
from failover_agent.core.model import LeaseItem, Server, ServerState, Unknown
from failover_agent.core.monitoring import diagnostics
from failover_agent.core.monitoring.problems import half_rewound, postgres_silent
from failover_agent.errors import AgentError, FailoverPaused, from_fields
from failover_agent.gate_plan import gate_plan
from failover_agent.plans import postgres_plan
from primacy.node.control_client import ControlClient
from primacy.node.ctl.doctor import clock_rate, inspect_host
from primacy.node.ctl.doctor.checks import Finding, attempt, once
from primacy_base.common.cluster_status import ClusterStatus, job_of

GATE_UNIT, AGENT_UNIT = "failover-gate.service", "failover-agent.service"
RUNS = (ServerState.STANDBY, ServerState.PRIMARY)
ATTEMPTS = 5  # each attempt times out after a second, which is short on a host that is starved of CPU


def observe_with_retries(observe: Callable[[], Server | Unknown]) -> Server | Unknown:
    """Observe PostgreSQL, with retries while it does not respond."""
    for _ in range(ATTEMPTS - 1):
        if not isinstance(seen := observe(), Unknown):
            return seen
    return observe()


class Host:
    def __init__(self, config: Config, unit: Unit) -> None:
        self._config = config
        self.plan = postgres_plan(config)
        postgres = LocalPostgres(self.plan, unit, SystemClock())
        self._observe = once(lambda: observe_with_retries(postgres.observe))

    def server(self) -> Server:
        """Observe PostgreSQL once for all checks. Raises AgentError: no response, or incomplete data."""
        if is_half_rewound(self.plan):
            if self._agent_has_a_job() or not is_half_rewound(self.plan):  # the job may just have ended
                return Server(ServerState.STOPPED, standby_signal=True)
            raise half_rewound(str(self.plan.data_dir))

        if isinstance(server := self._observe(), Unknown):
            raise server.cause or postgres_silent(server)
        if server.state is ServerState.ABSENT and not self._agent_has_a_job():
            refuse_half_cloned(self.plan.data_dir)
        return server

    def _agent_has_a_job(self) -> bool:
        """True during a rewind, clone or restore, whose data directory is incomplete but not abandoned."""
        status = attempt(self._status)
        if isinstance(status, AgentError):
            return False
        return any(job_of(member) for member in status["members"] if member["name"] == self._config.node)

    def _status(self) -> ClusterStatus:
        return ControlClient(self._config.run_dir / "control.sock").cluster()

    def has_no_data(self) -> bool:
        return isinstance(server := attempt(self.server), Server) and server.state is ServerState.ABSENT

    def postgresql(self) -> Finding:
        """Check that PostgreSQL, if it is running, accepts the agent's connection on the Unix socket."""
        server = self.server()
        if server.state not in RUNS:
            return Finding(server.state.value)
        follows = f", follows {server.upstream}" if server.upstream else ""
        return Finding(f"{server.state.value} on timeline {server.timeline}{follows}; lets the agent in")

    def certificate(self) -> Finding:
        tls = self._config.tls
        valid = inspect_host.certificate(tls.ca, tls.cert, tls.key, self._config.node)
        now = time.time()
        days = (valid.not_after - now) / diagnostics.DAY_S
        errors = diagnostics.certificate(str(valid.ends_with), now, valid.not_before, valid.not_after)
        return Finding(f"{tls.cert} for {self._config.node}, {days:.0f} days", errors)

    def disk(self) -> Finding:
        paths = (self._config.postgres.data_dir, self._config.state_dir)
        rooms = {path: inspect_host.room(path) for path in paths}
        errors = [e for path, (free, size) in rooms.items() for e in diagnostics.disk(str(path), free, size)]
        shown = (f"{path}: {free / size:.0%} free" for path, (free, size) in rooms.items())
        return Finding("; ".join(shown), tuple(errors))

    def gate(self) -> Finding:
        intact = NftGate(gate_plan(self._config), SystemClock()).intact()
        return Finding("its table stands as written" if intact else "", diagnostics.gate(intact))

    def clock_rate(self) -> Finding:
        """Check that time synchronization cannot change the clock's rate by more than the lease assumes."""
        sync = clock_rate.time_service()
        found = f"set by {sync.unit or 'nobody here'}"
        if sync.unit == clock_rate.CHRONY:
            found += f", maxslewrate {sync.slew_ppm:g}, maxdrift {sync.drift_ppm:g}"
        return Finding(found, clock_rate.unbound(sync))

    def units(self) -> Finding:
        """Check the gate's and the agent's units. PostgreSQL's may be inactive: the agent decides that."""
        states = unit_states((GATE_UNIT, AGENT_UNIT))
        errors = [error for name, state in states.items() for error in diagnostics.unit(name, state)]
        return Finding(", ".join(f"{name} {state}" for name, state in states.items()), tuple(errors))

    def agent(self, read_lease: Callable[[], LeaseItem | None]) -> Finding:
        """Return the problems that the running agent reports. A standby learns of a `resume` late."""
        cluster = self._status()
        errors = tuple(from_fields(fields) for fields in cluster.get("problems", ()))

        others = tuple(error for error in errors if not isinstance(error, FailoverPaused))
        if others != errors and (item := read_lease()) is not None and not item.paused:
            errors = others
        return Finding(f"rule {cluster.get('rule', 'not told')}", errors)


def pacemaker(item: LeaseItem | None) -> Finding:
    """Check Pacemaker, if the lease names it as the stack."""
    if item is None or item.stack != "pacemaker":
        return Finding("the agents decide")
    errors = diagnostics.pacemaker_is_able(pacemaker_state.observe(), item)
    return Finding("decides, has quorum, and can fence" if not errors else "", errors)
