"""What the primary's agent changes for subscriptions, logical slots and their consumers (C1 to C3, C5)."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from failover_agent.core.replication import consumers
from failover_agent.core.replication.slot_room import follow_free_space, reserve_bytes, within_room
from failover_agent.core.replication.slots import (
    AnchorCopies,
    AwaitStandbys,
    Checkpoint,
    ClientStream,
    EnableFailover,
    EndStream,
    LimitClientStreams,
    LimitRetention,
    RetainedWal,
    Slot,
    SlotsSeen,
    Subscription,
)
from failover_agent.core.replication.subscriptions import await_standbys, may_have_skipped
from failover_agent.core.replication.wal_senders import protect_members

GIB = 1 << 30
DB2, DB3 = (Slot(f"primacy_db{number}", 100) for number in (2, 3))
CDC = Slot("cdc", 50, logical=True, confirmed=60, catalog_xmin=700)
FEED = Subscription(1, "feed", "shop", True, "off")


def seen(*slots: Slot, **more: Any) -> SlotsSeen:
    return replace(SlotsSeen(True, RetainedWal(slots, oldest_wal=1), consumers_wait_for=()), **more)


def active(slot: Slot, **more: Any) -> Slot:
    return replace(slot, active=True, **more)


@pytest.mark.guard
@pytest.mark.parametrize(
    ("change", "is_changed", "is_disabled"),
    [
        ({}, True, True),
        ({"synchronous_commit": "remote_write"}, True, True),
        ({"enabled": False}, True, False),
        ({"synchronous_commit": "local"}, False, True),
        ({"synchronous_commit": "on"}, False, False),
        ({"name": "primacy_migration"}, False, False),
    ],
)
def test_a_subscription_waits_for_the_standbys_or_else_does_not_outlast_a_failover(
    change: dict[str, Any], is_changed: bool, is_disabled: bool
) -> None:
    one = replace(FEED, **change)
    found = seen(subscriptions=(one,))

    assert list(await_standbys(found)) == [AwaitStandbys((one,))] * is_changed
    assert may_have_skipped(found, lacks_acknowledged=False) == (one,) * is_disabled


@pytest.mark.guard
@pytest.mark.parametrize(
    ("slots", "members"),
    [
        ((active(DB2), active(DB3)), ["db2", "db3"]),
        ((active(DB2), DB3), ["db2"]),
        ((DB2, DB3), ["db2", "db3"]),
    ],
)
def test_consumers_wait_for_the_members_that_stream_and_for_all_if_none_does(
    slots: tuple[Slot, ...], members: list[str]
) -> None:
    assert consumers.quorum_for_consumers(seen(*slots, awaited=("db2", "db3"), awaited_count=1)) == members


def test_in_async_a_standby_is_covered_once_it_has_what_consumers_got_before_they_waited_for_it() -> None:
    holds = consumers.async_holds({}, seen(active(DB2), end=90), ["db2"], 0)
    assert (list(holds), consumers.covered(holds, seen(active(DB2)).kept)) == (["db2"], ())

    holds = consumers.async_holds(
        holds, seen(active(DB2), end=200, consumers_wait_for=(DB2.name,)), ["db2"], 2
    )
    assert consumers.covered(holds, seen(active(DB2, lsn=199)).kept) == ()
    assert consumers.covered(holds, seen(active(DB2, lsn=200)).kept) == ("db2",)


def test_in_async_consumers_wait_for_a_lost_standby_only_for_a_while() -> None:
    idle = seen(DB2, consumers_wait_for=(DB2.name,))
    holds = consumers.async_holds({}, idle, ["db2"], 100)

    assert consumers.covered(holds, idle.kept) == ()
    assert list(consumers.async_holds(holds, idle, ["db2"], 99 + consumers.HOLD_S)) == ["db2"]
    assert list(consumers.async_holds(holds, idle, ["db2"], 100 + consumers.HOLD_S)) == []


@pytest.mark.parametrize(
    "change",
    [
        {"temporary": True},
        {"lost": True},
        {"failover": True},
        {"confirmed": 0},
        {"name": "primacy_migration_1"},
    ],
)
def test_only_a_users_finished_and_lasting_slot_is_marked(change: dict[str, Any]) -> None:
    assert list(consumers.enable_failover(seen(CDC), {})) == [EnableFailover("cdc")]
    assert list(consumers.enable_failover(seen(replace(CDC, **change)), {})) == []


def test_nothing_is_marked_on_a_standby_or_before_version_17() -> None:
    for found in (seen(CDC, primary=False), seen(CDC, consumers_wait_for=None)):
        assert list(consumers.enable_failover(found, {})) == []


@pytest.mark.parametrize(
    ("name", "interruptions", "is_interrupted"),
    [("cdc", 0, True), ("cdc", consumers.MOST_INTERRUPTIONS, False), ("pg_16390_sync_16385_7", 0, False)],
)
def test_marking_never_makes_a_consumer_copy_for_ever(
    name: str, interruptions: int, is_interrupted: bool
) -> None:
    slot = replace(CDC, name=name)
    read = seen(active(slot), clients=(ClientStream(7, name),))

    assert (
        list(consumers.enable_failover(read, {name: interruptions}))
        == [EnableFailover(name, 7)] * is_interrupted
    )
    assert list(consumers.enable_failover(seen(slot), {name: interruptions})) == [EnableFailover(name)]


def test_a_standby_anchors_the_copies_that_it_lacks_if_it_has_their_wal() -> None:
    marked = replace(CDC, failover=True)
    theirs = RetainedWal((marked, replace(marked, name="later", lsn=55, catalog_xmin=690)))
    standby = seen(primary=False, synchronizes=True, end=100)

    def awaited(*slots: Slot, oldest_wal: int = 1) -> list[str]:
        found = replace(standby, kept=RetainedWal(slots, oldest_wal))
        return [slot.name for slot in consumers.awaited_copies(found, theirs)]

    assert consumers.anchor_for(theirs.slots) == AnchorCopies(50, 690)
    assert awaited(replace(marked, synced=True, temporary=True)) == ["cdc", "later"]
    assert awaited(replace(marked, synced=True)) == awaited(CDC) == awaited(oldest_wal=51) == ["later"]


@pytest.mark.parametrize(
    ("streaming", "needs", "clients", "most"),
    [
        (["db2", "db3"], {"db2": 1, "db3": 1}, 18, None),
        (["db2"], {"db2": 1}, 19, None),  # db3 is down
        (["db2"], {"db2": 1, "db3": 1}, 18, None),
        (["db2"], {"db2": 1, "db3": 1}, 19, 18),
        (["db2", "clone-db3"], {"db2": 1, "db3": 2}, 17, None),
        (["db2"], {"db2": 1, "db3": 2}, 18, 17),
    ],
)
def test_clients_lose_only_the_wal_senders_that_running_nodes_need(
    streaming: list[str], needs: dict[str, int], clients: int, most: int | None
) -> None:
    streams = tuple(map(ClientStream, range(clients)))
    found = seen(flushed=dict.fromkeys(streaming, 1), clients=streams, max_wal_senders=20)

    assert list(protect_members(found, needs)) == ([LimitClientStreams(most)] if most else [])


@pytest.mark.guard
def test_a_client_that_counts_as_a_member_is_terminated() -> None:
    impostor = ClientStream(7, counts_as="db2")

    assert list(protect_members(seen(clients=(ClientStream(6), impostor)), {})) == [EndStream(impostor)]


def on_a_volume(*slots: Slot, **more: Any) -> SlotsSeen:
    sizes = {"volume_bytes": 100 * GIB, "free_bytes": 45 * GIB, "max_wal_bytes": 2 * GIB, "end": 10 * GIB + 1}
    return seen(*slots, **sizes | more)


def test_the_limit_follows_the_free_space_only_while_there_is_a_users_slot() -> None:
    assert list(follow_free_space(on_a_volume(DB2, CDC))) == [LimitRetention(50 << 10)]
    assert list(follow_free_space(on_a_volume(DB2, CDC, limit_mib=(50 << 10) + 100))) == []
    assert list(follow_free_space(on_a_volume(CDC, limit_mib=50 << 10, free_bytes=GIB))) == [
        LimitRetention(6 << 10)
    ]
    assert list(follow_free_space(on_a_volume(DB2))) == []
    assert list(follow_free_space(on_a_volume(DB2, limit_mib=1))) == [LimitRetention(None)]
    assert list(follow_free_space(on_a_volume(CDC, free_bytes=-1))) == []


def test_a_volume_that_data_has_filled_up_to_the_reserve_leaves_the_slots_half_of_the_rest() -> None:
    crowded = replace(on_a_volume(CDC, free_bytes=4 * GIB), end=1)

    assert list(follow_free_space(crowded)) == [LimitRetention(2 << 10)]


@pytest.mark.parametrize(("volume_gib", "reserve_gib"), [(4, 1), (20, 2), (100, 5)])
def test_the_reserve_outlasts_a_checkpoint(volume_gib: int, reserve_gib: int) -> None:
    assert reserve_bytes(on_a_volume(volume_bytes=volume_gib * GIB)) == reserve_gib * GIB


def test_a_checkpoint_is_forced_only_for_a_slot_that_fills_the_volume() -> None:
    full = on_a_volume(replace(CDC, unreserved=True), free_bytes=4 * GIB, limit_mib=9 << 10, obeys_limit=True)

    assert list(follow_free_space(full)) == [Checkpoint()]
    assert list(follow_free_space(replace(full, obeys_limit=False))) == []
    assert list(follow_free_space(replace(full, kept=RetainedWal((CDC,), 1)))) == []


@pytest.mark.guard
def test_a_slot_that_holds_consumers_back_is_not_advanced_for_space() -> None:
    found = seen(DB2, DB3, restart_point=500, free_bytes=10, consumers_wait_for=(DB2.name,))

    assert [change.name for change in within_room(found, (), 1000, follows=False)] == [DB3.name]
