"""Agents of several zones watch their ways out and repair each other's (W1 to W4)."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import replace

import pytest
from tests.support.machine import HandClock, Pages
from tests.support.memory import MemoryLeaseStore
from tests.support.region import NodeEgress, Region

from failover_agent.core.model import NodeReport, PeerReport, Unknown
from failover_agent.core.network.egress_report import problems, zones
from failover_agent.core.network.nat import TURN_S, WELL_S
from failover_agent.errors import NatInstanceDead, NoWayOut
from failover_agent.journal import Journal
from failover_agent.runtime.egress.records import RepairRecords
from failover_agent.runtime.egress.watch import POLL_S, EgressWatch

REPAIRED_WITHIN_S = 10.0


class Cluster:
    """One watch per node, all on one clock; their notes are in one store."""

    def __init__(self, **nodes: str) -> None:
        self.region = Region(nodes)
        self.clock = HandClock()
        self.store = MemoryLeaseStore()
        self.silent_api = False
        self.away: set[str] = set()  # who cannot reach EC2, whatever its NAT does
        self.old: set[str] = set()  # agents of a version that says nothing of its way
        self.off: set[str] = set()
        self.cut_off: set[str] = set()  # from the other nodes
        self.has_clients = True
        self.pages = {name: Pages() for name in nodes}
        self.ways = {name: self._way(name) for name in nodes}
        self.events: list[tuple[str, str]] = []
        self.watches = {name: self._watch(name) for name in nodes}

    def _way(self, name: str) -> NodeEgress:
        return NodeEgress(self.region, name, lambda: self.silent_api, lambda: name in self.away)

    def _watch(self, name: str) -> EgressWatch:
        return EgressWatch(
            name,
            self.ways[name],
            RepairRecords(self.store),
            kind="nat-instances",
            peers=Told(self, name),  # type: ignore[arg-type]  # it needs no more of them
            clock=self.clock,
            remembered=self.pages[name],
            journal=Journal(self.clock.wall, lambda event, _: self.events.append((name, event))),
            repairs=lambda: self.has_clients,
        )

    def restart(self, name: str) -> None:
        self.watches[name] = self._watch(name)

    def run(self, seconds: float) -> None:
        for _ in range(int(seconds)):
            for name, watch in self.watches.items():
                if name not in self.off | self.old:
                    watch.round()
            self.clock.time += 1.0

    def run_until(self, fact: Callable[[], bool], limit_s: float) -> float:
        began = self.clock.time
        while not fact():
            assert self.clock.time - began < limit_s, self.region
            self.run(1)
        return self.clock.time - began

    def leads(self, zone: str) -> str:
        nat = self.region.at(self.region.tables[f"rtb-{zone}"])
        return nat.name if nat else ""


class Told:
    def __init__(self, cluster: Cluster, me: str) -> None:
        self._cluster, self._me = cluster, me

    def reports(self) -> Mapping[str, PeerReport | Unknown]:
        cluster = self._cluster
        others = (name for name in cluster.watches if name != self._me)
        silent = cluster.off | (set(cluster.watches) if self._me in cluster.cut_off else cluster.cut_off)
        return {name: Unknown("silent") if name in silent else self._heard(name) for name in others}

    def _heard(self, name: str) -> PeerReport:
        report = NodeReport(name, "", "", Unknown("no matter"), 1, False)
        if name not in self._cluster.old:
            report = replace(report, egress=self._cluster.watches[name].reported())
        return PeerReport(report, self._cluster.clock.time)


@pytest.fixture
def cluster() -> Cluster:
    made = Cluster(db1="a", db2="b", db3="c")
    made.run(20)
    return made


def test_only_the_generation_with_the_clients_repairs(cluster: Cluster) -> None:
    cluster.has_clients = False
    cluster.region.dies("a")
    cluster.run(60)
    assert cluster.region.changes == []

    cluster.has_clients = True
    cluster.run_until(lambda: cluster.region.gets_out("db1"), 40)


def test_a_dead_nat_is_replaced_by_a_neighbours_and_used_again_when_it_is_back(cluster: Cluster) -> None:
    cluster.region.dies("a")
    cluster.run_until(lambda: cluster.region.gets_out("db1"), REPAIRED_WITHIN_S)
    assert [(table, by) for by, table, _ in cluster.region.changes] == [
        ("rtb-a", cluster.region.changes[0][0])
    ]

    cluster.run(600)
    assert len(cluster.region.changes) == 1, "it is still dead"
    cluster.region.returns("a")
    took_s = cluster.run_until(lambda: cluster.leads("a") == "nat-a", 2 * WELL_S)

    assert took_s >= WELL_S
    assert len(cluster.region.changes) == 2


def test_an_idle_cluster_hardly_asks_ec2(cluster: Cluster) -> None:
    before = {name: way.looks for name, way in cluster.ways.items()}
    cluster.run(4 * POLL_S)

    assert all(way.looks - before[name] <= 4 for name, way in cluster.ways.items())


def test_one_lost_packet_is_no_dead_nat(cluster: Cluster) -> None:
    cluster.region.nats["a"].forwards = False
    cluster.run(1)
    cluster.region.nats["a"].forwards = True
    cluster.run(30)

    assert cluster.region.changes == []


def test_a_node_that_was_cut_off_is_no_evidence_against_its_nat(cluster: Cluster) -> None:
    cluster.cut_off, cluster.away = {"db3"}, {"db3"}
    cluster.run(30)
    cluster.cut_off = set()
    cluster.run(1)  # the others hear it before its next probe has succeeded
    cluster.away = set()
    cluster.run(30)

    assert cluster.region.changes == []


def test_a_node_that_can_open_no_connection_at_all_blames_no_nat_instance(cluster: Cluster) -> None:
    cluster.ways["db1"].opens_connections = False  # its peers still hear it
    cluster.run(120)

    assert cluster.region.changes == []
    assert [watch.problems() for watch in cluster.watches.values()] == [(), (), ()]


def test_a_nat_instance_that_died_meanwhile_is_replaced_once_its_node_has_recovered(cluster: Cluster) -> None:
    cluster.ways["db1"].opens_connections = False
    cluster.region.dies("a")
    cluster.run(60)

    cluster.ways["db1"].opens_connections = True

    cluster.run_until(lambda: cluster.region.gets_out("db1"), REPAIRED_WITHIN_S)


def test_two_dead_nats_are_both_replaced_by_the_third(cluster: Cluster) -> None:
    cluster.region.dies("a")
    cluster.region.dies("b")

    cluster.run_until(lambda: cluster.region.gets_out("db1") and cluster.region.gets_out("db2"), 20)

    assert {cluster.leads(zone) for zone in "abc"} == {"nat-c"}


def test_if_all_nat_instances_are_dead_nothing_changes_and_every_node_reports_it(cluster: Cluster) -> None:
    for zone in "abc":
        cluster.region.dies(zone)
    cluster.run(3600)

    assert cluster.region.changes == []
    for watch in cluster.watches.values():
        assert [type(p) for p in problems(watch.seen, watch.shown)] == [NoWayOut]
    cluster.region.returns("c")
    cluster.run_until(lambda: all(map(cluster.region.gets_out, cluster.watches)), 60)


def test_a_silent_control_plane_postpones_a_repair_and_is_asked_seldom(cluster: Cluster) -> None:
    cluster.silent_api = True
    cluster.region.dies("a")
    before = cluster.ways["db2"].looks
    cluster.run(3600)
    assert cluster.region.changes == []
    assert cluster.ways["db2"].looks - before < 3600 / 20

    cluster.silent_api = False
    cluster.run_until(lambda: cluster.region.gets_out("db1"), 60)


def test_an_api_that_was_away_for_all_costs_no_nat_its_tables(cluster: Cluster) -> None:
    """Nobody reached it; each node finds out for itself, and at another moment, that it is back."""
    for away_s in (3, 20, 61):
        cluster.away = {"db1", "db2", "db3"}
        cluster.run(away_s)
        cluster.away = {"db1"}  # its try is under way, and fails
        cluster.run(2)
        cluster.away = set()
        cluster.run(30)

    assert cluster.region.changes == []


def test_a_nat_that_flaps_is_given_longer_each_time(cluster: Cluster) -> None:
    """EC2 shows it running and well, and it never forwards: only a try can tell."""
    cluster.region.nats["a"].forwards = False
    cluster.run(3600)

    tries = [change for change in cluster.region.changes if change[2] == "eni-nat-a"]
    assert 3 <= len(tries) <= 6
    assert cluster.region.gets_out("db1")


def test_a_repairer_that_dies_after_its_note_is_replaced_by_another(cluster: Cluster) -> None:
    class Died(BaseException):
        pass

    def die() -> None:
        raise Died

    for way in cluster.ways.values():
        way.before_lead = die
    cluster.region.dies("a")
    with pytest.raises(Died):
        cluster.run(REPAIRED_WITHIN_S)
    for way in cluster.ways.values():
        way.before_lead = lambda: None
    (note,) = cluster.store.records("nat#").values()  # type: ignore[union-attr]
    cluster.off.add(note["by"])

    cluster.run_until(lambda: cluster.region.gets_out("db1"), 3 * TURN_S)

    assert note["by"] not in {by for by, _, _ in cluster.region.changes}


def test_two_that_repair_at_once_make_one_change(cluster: Cluster) -> None:
    """Both looked before either had noted anything."""
    cluster.region.dies("a")
    first, second = cluster.ways["db2"], cluster.watches["db3"]
    first.before_lead = second.round

    cluster.run_until(lambda: cluster.region.gets_out("db1"), REPAIRED_WITHIN_S)
    cluster.run(30)

    assert len(cluster.region.changes) == 1


def test_a_repair_that_lands_when_its_nat_is_back_is_undone(cluster: Cluster) -> None:
    for way in cluster.ways.values():
        way.late = True
    cluster.region.dies("a")
    cluster.run(REPAIRED_WITHIN_S)
    cluster.region.returns("a")
    cluster.run(300)
    for way in cluster.ways.values():
        way.late = False
        way.land()
    assert cluster.leads("a") != "nat-a"

    cluster.run_until(lambda: cluster.leads("a") == "nat-a", 2 * WELL_S)


def test_a_terminated_nat_is_known_to_an_agent_that_was_restarted_since(cluster: Cluster) -> None:
    """EC2 says no more whose interface the blackhole was; without that it might be a person's own."""
    cluster.off.add("db1")  # nobody is left behind it
    cluster.region.nats["a"].gone = True
    for name in ("db2", "db3"):
        cluster.restart(name)

    cluster.run_until(lambda: cluster.leads("a") in ("nat-b", "nat-c"), 60)


def test_agents_of_the_release_before_are_no_witnesses_and_are_helped_all_the_same() -> None:
    cluster = Cluster(db1="a", db2="b")
    cluster.old = {"db1"}
    cluster.run(20)
    cluster.region.nats["a"].forwards = False
    cluster.run(POLL_S + 10)
    assert cluster.region.changes == [], "nobody behind it says so, and EC2 shows it well"

    cluster.region.dies("a")
    cluster.run_until(lambda: cluster.region.gets_out("db1"), POLL_S + 10)


def test_the_status_says_who_repaired_what_and_the_problem_what_to_do(cluster: Cluster) -> None:
    cluster.region.dies("a")
    cluster.run(30)
    by = cluster.region.changes[0][0]

    for watch in cluster.watches.values():
        row = next(row for row in zones(watch.seen, watch.shown) if row["az"] == "a")
        assert (row["belongs_to"], row["repaired_by"], row["open"]) == ("nat-a", by, True)
        (problem,) = problems(watch.seen, watch.shown)
        assert isinstance(problem, NatInstanceDead)
        assert problem.object == "NAT instance nat-a"
    cluster.region.returns("a")
    cluster.run(3 * WELL_S)
    assert all(problems(watch.seen, watch.shown) == () for watch in cluster.watches.values())


def test_the_repair_of_a_table_that_was_deleted_is_no_problem(cluster: Cluster, monkeypatch) -> None:
    cluster.region.dies("a")
    cluster.run(30)
    cluster.region.returns("a")
    shown = cluster.region.shown()
    others = tuple(table for table in shown.tables if table.table_id != "rtb-a")
    monkeypatch.setattr(NodeEgress, "observe", lambda _: replace(shown, tables=others))

    cluster.run(30)

    assert [watch.problems() for watch in cluster.watches.values()] == [()] * 3


def test_a_node_that_never_saw_the_failure_counts_the_healthy_time_from_the_repair(cluster: Cluster) -> None:
    cluster.run(2 * WELL_S)
    cluster.region.nats["a"].forwards = False
    cluster.run_until(lambda: cluster.region.gets_out("db1"), REPAIRED_WITHIN_S)

    cluster.run(WELL_S)

    assert len(cluster.region.changes) == 1


def test_no_table_returns_to_a_nat_without_power_although_ec2_shows_it_healthy(cluster: Cluster) -> None:
    nat = cluster.region.nats["a"]
    nat.forwards = nat.answers = False
    cluster.run(3600)
    assert len(cluster.region.changes) == 1

    nat.forwards = nat.answers = True
    assert cluster.run_until(lambda: cluster.leads("a") == "nat-a", 2 * WELL_S) >= WELL_S


def test_the_status_says_how_old_its_routes_are(cluster: Cluster) -> None:
    watch = cluster.watches["db1"]
    before_s = watch.status()["age_s"]

    cluster.run(100)
    assert watch.status()["age_s"] == before_s + 100

    cluster.run(POLL_S - 100)
    assert watch.status()["age_s"] == before_s


def bypassed(cluster: Cluster) -> list[str]:
    return [row["bypasses"] for row in cluster.watches["db3"].status()["zones"]]


def test_a_route_that_a_command_has_moved_stays_and_is_reported(cluster: Cluster) -> None:
    cluster.region.tables["rtb-a"] = cluster.region.tables["rtb-c"]

    cluster.run(3 * POLL_S)

    assert (cluster.leads("a"), bypassed(cluster)) == ("nat-c", ["nat-a", "", ""])


def test_a_route_that_the_agents_will_return_needs_no_operator(cluster: Cluster) -> None:
    cluster.region.dies("a")

    cluster.run(30)

    assert (cluster.leads("a") != "nat-a", bypassed(cluster)) == (True, ["", "", ""])
