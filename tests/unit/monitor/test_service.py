"""The monitors probe what clients use, and name the sick node rather than those that suffer from it."""

from __future__ import annotations

from dataclasses import replace
from types import SimpleNamespace
from typing import Any

import pytest
from tests.support import pair_status
from tests.unit.monitor.observations import HEALTHY, ON_THE_PRIMARY, SYNC, alert, but, losing, member, probed

from failover_agent.core.model import Unknown
from primacy.node.monitor.alerts.conditions import Seen
from primacy.node.monitor.alerts.table import ALERTS
from primacy.node.monitor.alerts.tracking import merge_views
from primacy.node.monitor.probes import Connections, StoreReads, Target, targets
from primacy_base.common.endpoint_probe import Attempt

WRITER = {"vip": "172.16.52.1", "port": 5432}  # as an agent of 0.1.0 shows it, without `leads_to`
READER = {"vip": "172.16.52.2", "port": 5432, "leads_to": "reader"}
POOL = {
    "vip": "172.16.52.3",
    "port": 9999,
    "leads_to": "pool",
    "target": "",
    "zones": [{"az": "b", "node": "db2"}],
}
STANDBY = {"name": "db2", "az": "b", "state": "streaming"}
TO_POSTGRES = Target("db1", "172.16.52.1", 5432)


def status(primary: str = "running", **changes: object) -> Any:
    members = [{"name": "db1", "az": "a", "state": primary, "leader": True}, STANDBY]
    return {"holder": "db1", "members": members, "endpoints": [WRITER, READER]} | changes


def named(name: str, seen: Seen) -> list[str]:
    return [finding.node for finding in ALERTS[name].check(seen, {}) or ()]


@pytest.mark.parametrize("paused", [False, True])
def test_only_the_other_nodes_probe_the_writer(paused: bool) -> None:
    assert targets(status(paused=paused), "db2", 0) == [TO_POSTGRES]
    assert targets(status(paused=paused), "db1", 9999) == []


def test_a_pooler_is_probed_at_its_own_endpoint_or_else_at_the_writers_address() -> None:
    with_endpoint = status(endpoints=[WRITER, POOL])

    assert targets(status(), "db2", 9999) == [TO_POSTGRES, Target("db1", "172.16.52.1", 9999, True)]
    assert targets(with_endpoint, "db2", 9999) == [TO_POSTGRES, Target("db2", "172.16.52.3", 9999, True)]


@pytest.mark.parametrize(
    "unserved",
    [
        None,
        status(clients=False),
        status("streaming", partner=pair_status.partner("standby")),
    ],
)
def test_nothing_is_probed_unless_the_clients_belong_to_this_cluster(unserved: Any) -> None:
    assert targets(unserved, "db2", 9999) == []


def test_a_bad_attempt_counts_until_the_next_check_and_not_against_a_new_primary() -> None:
    attempts = iter(
        [Attempt(2, "timed out"), Attempt(0.1), Attempt(0.1), Attempt(2, "timed out"), Attempt(0.1)]
    )
    connections = Connections(lambda _: next(attempts))

    errors, failing = [], []
    for target in [TO_POSTGRES] * 4 + [replace(TO_POSTGRES, node="db3")]:
        connections.probe([target])
        errors.append(bool(connections.results[0]["error"]))
        failing.append(connections.failing_since is not None)

    assert failing == [True, False, False, True, False]
    assert errors == [True, True, False, True, False]


def test_the_primary_is_named_only_if_no_other_node_connects_to_it() -> None:
    assert named("writer-connections-failing", probed(db2="timed out", db3="timed out")) == ["db1"]
    assert named("writer-connections-failing", probed(db2="timed out", db3=0.01)) == []


def test_failed_connections_raise_nothing_while_no_primary_is_meant_to_serve() -> None:
    stopped = member("db1", probed(db2="refused", db3="refused"), state="stopped")

    assert named("writer-connections-failing", stopped) == []


@pytest.mark.parametrize(
    ("shares", "sick"),
    [
        ({"db2": 0.28, "db3": 0.28}, ["db1"]),
        ({"db2": 0.5, "db3": 0.04}, ["db2"]),
        ({"db2": 0.28, "db3": 1}, [""]),
        ({"db2": 1, "db3": 1}, []),
    ],
)
def test_lost_heartbeats_name_the_node_that_all_bad_links_share(
    shares: dict[str, float], sick: list[str]
) -> None:
    assert named("network-unreliable", losing(HEALTHY, **shares)) == sick


@pytest.mark.parametrize(("loss", "down", "unreliable"), [(0, [], ["db1"]), (1, ["db2", "db3"], [])])
def test_a_primary_that_misses_nodes_which_answer_its_heartbeats_names_itself(
    loss: float, down: list[str], unreliable: list[str]
) -> None:
    seen = member("db2", member("db3", ON_THE_PRIMARY, state="silent"), state="silent")
    seen = losing(but("agents", seen, db2=None, db3=None), db2=loss, db3=loss)

    assert (named("node-down", seen), named("network-unreliable", seen)) == (down, unreliable)


def test_a_primary_that_never_had_a_standby_does_not_commit_alone_by_accident() -> None:
    alone = but("status", ON_THE_PRIMARY, sync=SYNC | {"k": 0})
    assert alone.status is not None
    primary, standby, _ = alone.status["members"]

    assert named("commits-unreplicated", alone) == ["db1"]
    assert named("commits-unreplicated", but("status", alone, sync=None)) == []
    assert (
        named("commits-unreplicated", but("status", alone, members=[primary, standby | {"replica": True}]))
        == []
    )


def test_nodes_that_hear_each_other_outvote_the_primary_that_misses_them() -> None:
    of_the_primary = [
        alert("node-down", "db2", 1),
        alert("node-down", "db3", 1),
        alert("disk-slow", "db1", 2),
    ]
    of_a_standby = {"silent": ["db1"], "alerts": [alert("no-primary", "", 3), alert("node-down", "db1", 4)]}

    merged = merge_views([{"silent": ["db2", "db3"], "alerts": of_the_primary}, of_a_standby, of_a_standby])

    assert [(one["name"], one["node"]) for one in merged] == [
        ("no-primary", ""),
        ("disk-slow", "db1"),
        ("node-down", "db1"),
    ]


@pytest.mark.parametrize(("answer", "last_s"), [(None, 2.0), (Unknown("no answer"), None)])
def test_the_time_of_a_slow_read_stands_until_the_next_read_has_ended(
    answer: Unknown | None, last_s: float | None
) -> None:
    answers = iter([None, answer])
    shown_meanwhile = []

    def read() -> Unknown | None:
        shown_meanwhile.append(reads.last_s)
        return next(answers)

    reads = StoreReads(lambda: SimpleNamespace(read=read), iter([0.0, 0.5, 10.0, 12.0]).__next__)
    reads.probe()
    reads.probe()

    assert (shown_meanwhile, reads.last_s) == ([None, 0.5], last_s)
