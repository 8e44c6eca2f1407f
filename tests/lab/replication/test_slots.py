"""Slots outlive a failover: the members' own on every node, and a logical one together with its consumer."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from functools import partial

import pytest

from failover_agent.core.replication.slots import slot_name
from rehearsal.cluster import Cluster
from rehearsal.scenarios.steps import TestRun, power_loss, result, wait_for_another
from rehearsal.waiting import wait_for
from tests.lab.conftest import SPEC
from tests.lab.judgement import assert_safe

pytestmark = pytest.mark.lab

DATABASE = "app"  # the recorder's clients write here
READ_ON, IDLE = "read_on", "never_read"  # made with failover = true, and without
SOON_S = 240.0  # a failover slot needs several rounds of a snapshot and its consumer's word
PEEK = "select lsn, data from pg_logical_slot_peek_changes('read_on', null, null, 'skip-empty-xacts', '1')"
ADVANCE = "select pg_replication_slot_advance('read_on', '{}')"
CONFIRMED = "select confirmed_flush_lsn from pg_replication_slots where slot_name = 'read_on'"
ROW = re.compile(r"INSERT: id\[bigint\]:(\d+) ")


@dataclass
class Consumer:
    """Change data capture as people build it: it confirms what it has, on whichever node is primary."""

    cluster: Cluster
    ids: set[int] = field(default_factory=set)

    def read(self, primary: str) -> None:
        told = (self.cluster.try_query(primary, PEEK, DATABASE) or "").splitlines()
        self.ids.update(int(found[1]) for line in told if (found := ROW.search(line)))
        if told:
            last = told[-1].partition("|")[0]
            self.cluster.try_query(primary, ADVANCE.format(last), DATABASE)

    def has(self, wanted: set[int], primary: str) -> bool:
        self.read(primary)
        return wanted <= self.ids


@pytest.fixture
def consumer(run: TestRun) -> Iterator[Consumer]:
    """Of two logical slots; they are gone everywhere afterwards."""
    cluster, primary = run.cluster, run.cluster.primary()
    for name, failover in ((READ_ON, "true"), (IDLE, "false")):
        make = f"pg_create_logical_replication_slot('{name}', 'test_decoding', false, false, {failover})"
        cluster.query(primary, f"select {make}", DATABASE)
    yield Consumer(cluster)
    drop = (
        "select pg_drop_replication_slot(slot_name) from pg_replication_slots"
        " where slot_type = 'logical' and not synced"
    )
    for node in sorted(cluster.nodes(), key=lambda node: node != cluster.primary()):
        cluster.query(node, drop, DATABASE)


def brought_over(run: TestRun, consumer: Consumer, primary: str) -> bool:
    """Every standby has all slots ready. A failover slot gets there as its consumer moves on."""
    cluster = run.cluster
    cluster.try_query(primary, "select pg_log_standby_snapshot()")  # a slot advances from one to the next
    consumer.read(primary)
    for node in cluster.nodes():
        # The sync worker sleeps for up to 30 s.
        cluster.try_query(node, "select pg_reload_conf() where pg_is_in_recovery()")
    status = cluster.status_of(primary)  # who names what a switchover would lose
    members = status["members"] if status else []
    lost = [member["lost_logical_slots"] for member in members if member["state"] == "streaming"]
    return len(lost) == run.nodes - 1 and not any(lost)


def wait_until_brought_over(run: TestRun, consumer: Consumer) -> None:
    """Until the primary says of every standby that it has the logical slots."""
    primary = run.cluster.primary()
    ready = partial(brought_over, run, consumer, primary)
    wait_for("the slot on every standby", ready, SOON_S, every_s=1)


def assert_without_a_gap(run: TestRun, consumer: Consumer, since: float) -> None:
    """Whatever clients were told since then reaches the consumer, and nothing that no node has."""
    primary = run.cluster.primary()
    told = {ack.id for ack in run.recorder.acks() if ack.sent > since}
    wait_for("all that was acknowledged", lambda: consumer.has(told, primary), SOON_S)
    assert consumer.ids <= run.recorder.present()


def test_every_member_has_its_physical_slot_on_every_node(cluster: Cluster) -> None:
    cluster.wait_until_healthy(SPEC.nodes)
    for node in cluster.nodes():
        wanted = sorted(slot_name(other) for other in cluster.nodes() if other != node)
        wait_for(f"the slots on {node}", partial(has_slots, cluster, node, wanted), SOON_S)


def has_slots(cluster: Cluster, node: str, wanted: list[str]) -> bool:
    """Those and no other, all of use."""
    asked = "select slot_name from pg_replication_slots where wal_status <> 'lost' and slot_type = 'physical'"
    slots = cluster.try_query(node, asked)
    return slots is not None and sorted(slots.split()) == wanted


def test_a_logical_slot_and_its_consumer_go_on_after_a_switchover_and_a_power_loss(
    run: TestRun, consumer: Consumer
) -> None:
    """Both slots are brought to the standbys, although one has not asked for it and is never read."""
    cluster, old = run.cluster, run.cluster.primary()
    began = max(ack.received for ack in run.recorder.acks())
    wait_until_brought_over(run, consumer)
    consumer.read(old)
    confirmed = cluster.query(old, CONFIRMED)
    successor = cluster.successor()

    told = json.loads(cluster.switch_over(successor))

    assert told["lost_logical_slots"] == []
    assert cluster.query(successor, CONFIRMED) == confirmed, "nothing is delivered again"
    wait_for_another(run, old, began)
    assert_safe(result("switchover", run, began, began, 0, may_lose_since=None))
    assert_without_a_gap(run, consumer, began)
    cluster.wait_until_healthy(SPEC.nodes)
    wait_until_brought_over(run, consumer)

    step = power_loss(run)

    assert_safe(step)
    assert_without_a_gap(run, consumer, began)
    cluster.wait_until_healthy(SPEC.nodes)
