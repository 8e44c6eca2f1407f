"""What every scenario asks of its step or cluster: safety and order, never a tight time."""

from __future__ import annotations

from rehearsal.clients.history import double, lost
from rehearsal.clients.recorder import Recorder
from rehearsal.cluster import Cluster
from rehearsal.scenarios.disturbances import DisturbanceResult
from rehearsal.scenarios.steps import StepResult
from tests.support.unsafe import Unsafe

# The services give a login 2 s, which a busy machine can exceed. For clients that have only one attempt.
PATIENT = "connect_timeout=20"


def assert_safe(step: StepResult) -> None:
    if not step.good:
        raise Unsafe(step)


def assert_kept(result: DisturbanceResult) -> None:
    """Nothing is lost or doubled, whether or not the primary moved."""
    if result.lost or result.double:
        raise Unsafe(result)


def assert_one_writer(recorder: Recorder) -> None:
    if two := double(list(recorder.acks())):
        raise Unsafe(two)


def assert_all_there(recorder: Recorder) -> None:
    acks = list(recorder.acks())
    if gone := lost(acks, recorder.present()):
        raise Unsafe(gone)


def assert_in_order(step: StepResult, *names: str) -> None:
    moments = [step.phases[name] for name in names]
    assert moments == sorted(moments), step.phases


def own_standby(cluster: Cluster) -> str:
    """The database node in the clients' zone, once it is a standby."""
    zones = {host["name"]: host["az"] for host in cluster.lab.hosts()}
    own = next(node for node in cluster.nodes() if zones[node] == zones[cluster.app])
    if cluster.primary() == own:
        cluster.switch_over(next(node for node in cluster.nodes() if node != own))
    return own


def reads_from(cluster: Cluster) -> str:
    """The node that a new client of the readers' endpoint meets; empty: none."""
    words = ("psql", "service=reader", "-XAtqc", "select current_setting('cluster_name')")
    return cluster.lab.execute(cluster.app, *words, check=False).strip()


def answers(cluster: Cluster, node: str, statement: str, wanted: str, database: str = "postgres") -> bool:
    return cluster.try_query(node, statement, database) == wanted
