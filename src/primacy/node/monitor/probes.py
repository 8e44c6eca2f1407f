"""Times new connections to the writer and the pooler, and reads of the lease. Serves `/probes`."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from failover_agent.core.model import Unknown
from primacy.node.monitor import pair
from primacy.node.monitor.pair import Json
from primacy_base.common import endpoint_probe
from primacy_base.common.cluster_status import ClusterStatus, EndpointStatus
from primacy_base.common.endpoint_probe import Attempt

if TYPE_CHECKING:
    from failover_agent.ports import LeaseStore
    from primacy.node.monitor.context import Monitor

EVERY_S = 5.0  # two attempts for each check of the alerts
STORE_EVERY_S = 10.0
POOLER_PORT_FILE = "pooler-port"  # next to the targets of events, if the nodes run a pooler


@dataclass(frozen=True, slots=True)
class Target:
    """An address of the clients, and the node that should answer there."""

    node: str
    address: str
    port: int
    is_pooler: bool = False


def start(monitor: Monitor) -> None:
    config = monitor.config
    file = config.events_file.with_name(POOLER_PORT_FILE)
    pooler_port = int(file.read_text()) if file.exists() else 0
    connections = Connections()
    store = StoreReads(monitor.store)

    def answer(_: Mapping[str, str]) -> Json:
        return {
            "connections": connections.results,
            "failing_since": connections.failing_since,
            "store_s": store.last_s,
        }

    monitor.route("/probes", answer)
    monitor.every(
        "probes", EVERY_S, lambda: connections.probe(targets(monitor.status(), config.node, pooler_port))
    )
    monitor.every("probe of DynamoDB", STORE_EVERY_S, store.probe)


def writers(status: ClusterStatus | None) -> list[Target]:
    """Return the endpoints of the primary; none unless the clients belong to this cluster and generation."""
    if status is None or not status.get("clients", True) or pair.is_standby_cluster(status):
        return []
    if pair.is_being_built(status):
        return []
    endpoints = (one for one in status["endpoints"] if one.get("leads_to", "primary") == "primary")
    return [Target(status["holder"], endpoint["vip"], endpoint["port"]) for endpoint in endpoints]


def targets(status: ClusterStatus | None, me: str, pooler_port: int) -> list[Target]:
    """Return what this node should probe. The primary's connections to itself would prove nothing."""
    to_postgres = writers(status)
    if status is None or not to_postgres:
        return []

    pools = [endpoint for endpoint in status["endpoints"] if endpoint.get("leads_to") == "pool"]
    to_poolers = [Target(_routed_to(pool, status, me), pool["vip"], pool["port"], True) for pool in pools]
    if status["holder"] == me:
        return to_poolers

    if pooler_port and not pools:
        to_poolers.append(replace(to_postgres[0], port=pooler_port, is_pooler=True))
    return to_postgres + to_poolers


def _routed_to(endpoint: EndpointStatus, status: ClusterStatus, me: str) -> str:
    """Return the node that serves this node's zone at the endpoint; empty if that is not known."""
    az = next((member["az"] for member in status["members"] if member["name"] == me), "")
    of_this_zone = (zone["node"] for zone in endpoint.get("zones", ()) if zone["az"] == az)
    return next(of_this_zone, endpoint["target"])


def _connect(target: Target) -> Attempt:
    connect = endpoint_probe.to_pooler if target.is_pooler else endpoint_probe.to_postgres
    return connect(target.address, target.port)


class Connections:
    """The last two attempts at each target. One thread probes; `results` is replaced as a whole."""

    def __init__(self, connect: Callable[[Target], Attempt] = _connect) -> None:
        self._connect = connect
        self._last: dict[Target, Attempt] = {}
        self.results: list[Json] = []
        self.failing_since: float | None = None  # the first of the writer's latest failures in a row

    def probe(self, wanted: list[Target]) -> None:
        began = time.time()
        attempts = {target: self._connect(target) for target in wanted}

        errors = [attempt.error for target, attempt in attempts.items() if not target.is_pooler]
        self.failing_since = (self.failing_since or began) if errors and all(errors) else None
        self.results = [_result(t, self._last.get(t, latest), latest) for t, latest in attempts.items()]
        self._last = attempts


def _result(target: Target, earlier: Attempt, latest: Attempt) -> Json:
    return {
        "node": target.node,
        "place": f"{target.address}:{target.port}",
        "pooler": target.is_pooler,
        "slowest_s": round(max(earlier.took_s, latest.took_s), 3),
        "error": latest.error or earlier.error,
    }


class StoreReads:
    """The duration of the last read of the lease; None if it failed.

    The result stands while the next read waits. Otherwise a slow store would mostly look unknown.
    """

    def __init__(self, store: Callable[[], LeaseStore], now: Callable[[], float] = time.monotonic) -> None:
        self._store = store
        self._now = now
        self.last_s: float | None = None

    def probe(self) -> None:
        took_s = None
        try:
            store = self._store()
            began = self._now()
            if not isinstance(store.read(), Unknown):
                took_s = self._now() - began
        finally:
            self.last_s = took_s
