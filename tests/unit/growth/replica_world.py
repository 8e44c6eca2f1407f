"""Standbys, replicas and a read load that spreads evenly, driven by the autoscaler's decisions."""

from dataclasses import dataclass, field, replace

from primacy.node.monitor.replicas import item
from primacy.node.monitor.replicas.decision import decide
from primacy.node.monitor.replicas.model import Load, Node, Orders, Plan, Policy, Seen

ROUND_S, BOOT_S = 5, 40


@dataclass
class Host:
    az: str
    is_replica: bool = True
    started_at: float | None = None
    drained: bool = False
    lags: bool = False
    measures: bool = True
    is_protected: bool = False  # against stops
    held_sessions: int = 0  # that stay open when it is drained
    refusal: str = ""


@dataclass
class World:
    policy: Policy
    standbys: int = 1
    cpu: float = 0  # in percent of one reader
    sessions: float = 0
    now: float = 1_000_000
    lsn: int = 0
    timeline: int = 1
    orders: Orders = field(default_factory=Orders)
    full_zones: str = ""
    has_clients: bool = True
    plan: Plan = field(default_factory=Plan)
    calls: list = field(default_factory=list)  # time, start or stop, name

    def __post_init__(self):
        self.hosts = {f"db{n + 2}": Host("bca"[n % 3], False, 0) for n in range(self.standbys)}
        self.hosts |= {f"read{n + 1}": Host("abc"[n % 3], started_at=0) for n in range(self.policy.max)}
        self.run(120)  # site.yml leaves them running
        self.calls.clear()

    def answers(self, host):
        return host.started_at is not None and self.now - host.started_at >= BOOT_S

    def readers(self):
        return [name for name, h in self.hosts.items() if self.answers(h) and not h.drained and not h.lags]

    def running(self):
        return sorted(name for name, h in self.hosts.items() if h.is_replica and h.started_at is not None)

    def states(self):
        return {name: one.state for name, one in self.plan.replicas.items()}

    def _node(self, name, host, readers):
        share = (name in readers) / max(len(readers), 1)
        sessions = self.sessions * share + host.held_sessions
        load = Load(bool(share), min(self.cpu * share, 100), sessions, round(sessions))
        answers = self.answers(host)
        return Node(
            name,
            host.az,
            host.is_replica,
            answers=answers,
            streams=answers,
            drained=host.drained,
            load=load if answers and host.measures else None,
            instance="stopped" if host.started_at is None else "running",
            refusal=host.refusal,
        )

    def run(self, seconds):
        for _ in range(seconds // ROUND_S):
            self.now += ROUND_S
            readers = self.readers() if self.has_clients else []
            nodes = tuple(self._node(name, host, readers) for name, host in self.hosts.items())
            seen = Seen(self.now, nodes, self.orders, self.lsn, self.timeline, self.has_clients)
            self.plan = decide(self.plan, seen, self.policy)
            for name, one in self.plan.replicas.items():
                self._act(name, self.hosts[name], one.state)
        self.plan = item.plan({"plan": item.as_text(self.plan)})
        return self

    def _act(self, name, host, state):
        host.refusal, host.drained = "", state in ("draining", "stopping")
        if state == "starting" and host.started_at is None:
            self.calls.append((self.now, "start", name))
            host.refusal = "InsufficientInstanceCapacity" if host.az in self.full_zones else ""
            host.started_at = None if host.refusal else self.now
        elif state == "stopping" and host.started_at is not None:
            self.calls.append((self.now, "stop", name))
            host.refusal = "OperationNotPermitted" if host.is_protected else ""
            if not host.refusal:
                host.started_at, host.drained = None, False

    def order(self, **changes):
        self.orders = replace(self.orders, **changes)

    def failing(self):
        found = item.describe({"plan": item.as_text(self.plan)}, self.policy, self.now)
        return [one["name"] for one in found["replicas"] if one["failing"]]
