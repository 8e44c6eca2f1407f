"""A receiver's word counts only if its upstream can continue its WAL, and readers wait for that (N9, S14)."""

from __future__ import annotations

from dataclasses import replace

import pytest
from tests.unit.core.test_region_rules import FAR, LEADING, holding, view
from tests.unit.core.test_rules import DB1, DB3, ITEM, NOW, ON_TWO, PRIMARY, STANDBY, following, report

from failover_agent.core.failover.promotion import PromotionStatus
from failover_agent.core.lease.reads import reads_until
from failover_agent.core.model import Fork, LeaseSeen, Pairing, Server, ServerState, SyncSet, Unknown
from failover_agent.core.replication.slots import RetainedWal
from failover_agent.core.replication.streaming import with_verified_stream
from failover_agent.core.snapshot import Snapshot
from failover_agent.runtime.upstreams import Upstreams

pytestmark = pytest.mark.guard

SUCCESSOR = Server(ServerState.PRIMARY, "s1", 2, 900, history=(Fork(1, 500),))
ON_ITS_TIMELINE = replace(STANDBY, timeline=2, received_lsn=800, replayed_lsn=800, history=SUCCESSOR.history)
after_a_failover = following.but(
    server=ON_ITS_TIMELINE, lease=ON_TWO, peer_reports=(report(DB1, SUCCESSOR, holds=True),)
)


def is_open(seen: Snapshot) -> bool:
    return isinstance(reads_until(seen), float)


@pytest.mark.parametrize(
    ("server", "upstream", "oldest_wal", "streams"),
    [
        (STANDBY, SUCCESSOR, 500, True),
        (replace(STANDBY, received_lsn=501), SUCCESSOR, 500, False),
        (STANDBY, SUCCESSOR, 501, False),
        (STANDBY, replace(SUCCESSOR, system_identifier="s2"), 0, False),
        (STANDBY, Unknown("no answer"), 0, False),
        (ON_ITS_TIMELINE, PRIMARY, 0, True),
        (ON_ITS_TIMELINE, replace(PRIMARY, received_lsn=501), 0, False),
    ],
    ids=["at the fork", "beyond it", "WAL gone", "other system", "unknown", "older report", "abandoned"],
)
def test_a_receiver_streams_only_if_its_upstream_can_continue(server, upstream, oldest_wal, streams) -> None:
    theirs = replace(report(DB1, upstream).report, kept=RetainedWal(oldest_wal=oldest_wal))

    assert with_verified_stream(server, theirs) == replace(server, streaming=streams)


def test_a_receiver_does_not_stream_before_its_upstream_has_reported() -> None:
    assert with_verified_stream(STANDBY, None) == replace(STANDBY, streaming=False)


def test_an_upstreams_last_report_counts_until_the_lease_names_a_later_timeline() -> None:
    upstreams = Upstreams()
    serving = report(DB1, PRIMARY)
    for news in ([serving], [report(DB1, Unknown("no answer"))], []):
        upstreams.learn(news, ITEM)
        assert upstreams.report_of("db1") == serving.report

    upstreams.learn([serving], ON_TWO.item)

    assert upstreams.report_of("db1") is None


def test_readers_are_admitted_only_on_the_primarys_timeline() -> None:
    assert is_open(after_a_failover)
    assert reads_until(after_a_failover.but(server=STANDBY)) is None


@pytest.mark.parametrize("status", [PromotionStatus.ABANDONED, PromotionStatus.UNJUDGED])
def test_a_timeline_that_may_only_have_the_right_number_gets_no_readers(status: PromotionStatus) -> None:
    assert reads_until(after_a_failover.but(promotion_status=status)) is None


def test_a_standby_that_turns_out_to_have_diverged_loses_its_readers_within_the_epoch() -> None:
    reading = after_a_failover.but(reading_epoch=ITEM.epoch)
    cut_off = replace(STANDBY, streaming=False)

    assert is_open(reading.but(server=cut_off))
    assert reads_until(reading.but(server=replace(cut_off, received_lsn=501, replayed_lsn=501))) is None


@pytest.mark.parametrize(("end", "has_readers"), [(500, True), (501, False)])
def test_a_standby_cluster_has_no_readers_beyond_the_writers_fork(end: int, has_readers: bool) -> None:
    writer = replace(view("writer", 1), holder=replace(FAR, server=SUCCESSOR))
    item = holding("standby", 1, writer).held_lease.item.but(
        pairing=Pairing("far", 1, "standby", streamed=True)
    )
    server = replace(LEADING, timeline=1, received_lsn=end, replayed_lsn=end, upstream="db1")
    cascading = following.but(
        server=server, lease=LeaseSeen(item, NOW, NOW), reading_epoch=item.epoch, partner=writer
    )

    assert is_open(cascading) == has_readers


def test_a_restarted_agent_leaves_the_gate_alone_until_the_holder_has_reported() -> None:
    restarted = after_a_failover.but(server=replace(ON_ITS_TIMELINE, streaming=False), peer_reports=())

    assert isinstance(reads_until(restarted), Unknown)
    assert reads_until(restarted.but(server=replace(STANDBY, streaming=False))) is None
    assert reads_until(restarted.but(reading_epoch=ITEM.epoch - 1)) is None


def with_sync_set(*members: str) -> Snapshot:
    item = ITEM.but(mode="quorum", sync=SyncSet(members, min(1, len(members))))
    return following.but(others=(DB1, DB3), lease=LeaseSeen(item, NOW, NOW), reading_epoch=item.epoch)


@pytest.mark.parametrize(("members", "has_readers"), [(("db2", "db3"), True), ((), True), (("db3",), False)])
def test_the_third_node_has_no_readers_while_only_the_other_standby_could_succeed(
    members, has_readers
) -> None:
    assert is_open(with_sync_set(*members)) == has_readers


@pytest.mark.parametrize(
    "reason",
    [
        {"nofailover": True},
        {"drained": True},
        {"differs": "stale page"},
        {"me": replace(following.me, az=DB1.az)},
        {"others": (DB1, DB3, replace(DB3, name="db4"))},
    ],
    ids=["nofailover", "drained", "differs", "the primary's zone", "a spare"],
)
def test_a_standby_that_is_meant_to_be_outside_the_sync_set_keeps_its_readers(reason) -> None:
    assert is_open(with_sync_set("db3").but(**reason))
