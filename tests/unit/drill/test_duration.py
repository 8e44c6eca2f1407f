"""A drill lasts for as long as its observer renews the lock, and no longer."""

import socket
import time
from dataclasses import replace
from types import SimpleNamespace

import pytest
from tests.support.memory import MemoryLeaseStore

from primacy.node.drill import node as nodes
from primacy.node.drill import participant, region
from primacy.node.drill.items import LOCK_S, Drill, DrillItems
from primacy.node.drill.plan import Plan
from primacy_base.common import programs

REGION = Plan("region", "db1", "db3", "db1", "far.db1", epoch=1, mode="quorum", hold_s=0, notices=["now"])


class Node(nodes.Node):
    def __init__(self):
        self.config = SimpleNamespace(cluster="shop")
        self.items = DrillItems(MemoryLeaseStore(), time.time)
        self.drill = Drill("first", REGION, "alice", time.time() - 7200, time.time() + LOCK_S)
        self.items.lock(self.drill)


@pytest.fixture
def started(monkeypatch):
    """The arguments and the timeout of each program, none of which runs."""
    calls = []

    def run(argv, timeout_s):
        calls.append((argv, timeout_s))
        return programs.Finished(0, '{"message": "refused"}', "")

    monkeypatch.setattr(programs, "run", run)
    return calls


def test_a_drills_unit_has_a_watchdog_and_no_total_limit(started):
    Node().join("first")

    ((argv, _),) = started
    properties = {word.split("=")[1] for word in argv if word.startswith("--property=")}
    assert properties == {"WatchdogSec", "WatchdogSignal"}


@pytest.mark.parametrize(
    ("drill_id", "change", "is_fed"),
    [
        ("first", {}, True),
        ("first", {"until": 0.0}, False),
        ("first", {"step": "ended"}, False),
        ("earlier", {}, False),
    ],
)
def test_the_watchdog_is_fed_only_while_this_drills_lock_holds(monkeypatch, drill_id, change, is_fed):
    node = Node()
    node.items.update(replace(node.drill, **change))
    monkeypatch.setattr(participant, "poll", lambda *_: [0])

    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind("")  # the kernel chooses an abstract address
        monkeypatch.setenv("NOTIFY_SOCKET", "@" + systemd.getsockname()[1:].decode())
        participant.feed_watchdog(node, drill_id)
        systemd.sendto(b"nothing", systemd.getsockname())

        assert systemd.recv(100).startswith(b"WATCHDOG=1") is is_fed


def test_a_region_switchover_runs_for_as_long_as_the_lock_is_renewed(started):
    node = Node()
    with pytest.raises(region.DrillFailed):
        region.there_and_back(node, replace(node.drill, plan=REGION))
    ((_, limit),) = started
    (sign,) = limit.signs

    before = sign()
    assert sign() == before
    node.items.update(replace(node.drill, until=node.drill.until + 30))
    assert sign() != before
