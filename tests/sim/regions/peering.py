"""What lies between two regions: the peering, the partner's agents behind it, and the witness."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, TypeVar

from failover_agent.core.model import Unknown
from failover_agent.core.requests import OperatorRequest
from failover_agent.errors import AgentError
from tests.sim.host import Host
from tests.sim.network import Network
from tests.sim.regions.history import WitnessRead

if TYPE_CHECKING:
    from tests.sim.regions.cluster import Cluster

T = TypeVar("T")

ONE_WAY_S = 0.035
WITNESS_TIMEOUT_S = 2.0


class Peering(Network):
    """Its links join nodes of different clusters, named CLUSTER.NODE."""

    def end(self, host: Host) -> str:
        return host.full_name

    def delay(self, a: str, b: str) -> float | None:
        way_s = super().delay(a, b)
        return None if way_s is None else ONE_WAY_S + way_s


class PartnerPeers:
    """The partner's agents, which take the order `region` and nothing else."""

    def __init__(self, cluster: Cluster, host: Host) -> None:
        self._cluster, self._host = cluster, host

    def forward(
        self, name: str, order: OperatorRequest, within_s: float, *, again: bool
    ) -> Mapping[str, object] | Unknown:
        del again  # an answer that is lost stays lost here
        target = self._cluster.known[name]

        def there() -> Mapping[str, object] | Unknown:
            assert target.life is not None
            assert target.life.agent is not None
            try:
                return target.life.agent.handle_partner_request(order)
            except AgentError as error:
                return Unknown(str(error.args[0]))

        told = self._cluster.pair.peering.ask(self._host, target, there, within_s)
        match told:
            case {"answer": {"report": {"serving": True}}}:
                self._cluster.pair.history.served.append((self._host.scheduler.now, self._cluster.name))
        return told


class SimWitness:
    """One node's calls to the table in the third region."""

    def __init__(self, cluster: Cluster, host: Host) -> None:
        self._cluster, self._host = cluster, host

    def _call(self, work: Callable[[], T]) -> T | Unknown:
        return self._cluster.network.call(self._host, self._cluster.witness_ways, work, WITNESS_TIMEOUT_S)

    def records(self, prefix: str) -> Mapping[str, Mapping[str, str]] | Unknown:
        def reads() -> Mapping[str, Mapping[str, str]] | Unknown:
            cluster, item = self._cluster, self._cluster.item()
            found = cluster.pair.witness.records(prefix)
            has_ended = not isinstance(found, Unknown) and found.get(prefix, {}).get("ended") == "yes"
            is_reliable = sum(map(len, cluster.witness_ways.values())) == 1
            cluster.pair.history.reads.append(
                WitnessRead(
                    cluster.scheduler.now, cluster.name, bool(item and item.is_paired), is_reliable, has_ended
                )
            )
            return found

        return self._call(reads)

    def replace_record(
        self, key: str, value: Mapping[str, str], *, before: Mapping[str, str] | None
    ) -> bool | Unknown:
        def lands() -> bool | Unknown:
            done = self._cluster.pair.witness.replace_record(key, value, before=before)
            if done is True:
                self._cluster.trace(self._host.name, "witness-landed", dict(value))
            return done

        self._cluster.trigger(self._host, "witness")
        return self._call(lands)
