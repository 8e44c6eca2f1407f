"""The seeded schedule with all clients, and directed scenarios for what it would meet only rarely.

Each directed one has only the clients that it is about, because one anomaly can hide another: a commit that
is wrongly acknowledged does not wait, and is never cancelled.
"""

from __future__ import annotations

import time
from collections.abc import Callable

from rehearsal.list_append.application import NAME
from rehearsal.list_append.history import READER
from rehearsal.list_append.logical import SlotConsumer, SubscriptionOfTheCluster, SubscriptionOnTheCluster
from rehearsal.list_append.patience import comes_true
from rehearsal.list_append.run import Run, Scenario
from rehearsal.list_append.senders import all_senders_taken

PLAIN = ("autocommit", "transaction", "writer-read", "reader")
IMPATIENT = (
    *("psycopg-cancel", "asyncpg-timeout", "jdbc-timeout", "commit-in-do", "two-phase", "terminated"),
    "pool-cancel",
)
# The primary loses its standbys but keeps its clients, until a standby has replaced it.
REVOCATION = "isolate P; failover; heal P"
SEGMENT_BYTES = 16 << 20
LATE_BYTES = 15 << 20
# At least the rest of the segment, so that the WAL ends LATE_BYTES into this segment or the next.
FILL_SEGMENT = f"""
    select pg_logical_emit_message(true, '{NAME}', repeat('.',
        ((({LATE_BYTES} + {SEGMENT_BYTES} - (pg_current_wal_insert_lsn() - '0/0') % {SEGMENT_BYTES})
          % {SEGMENT_BYTES}))::integer))
"""
BEHIND_SEGMENTS = 160  # 2.5 GB, of a volume of 8 GiB


def subscriber(run: Run) -> SubscriptionOnTheCluster:
    return SubscriptionOnTheCluster(run.application, run.plain_server)


def named_as_a_standby(run: Run) -> SubscriptionOfTheCluster:
    return SubscriptionOfTheCluster(run.application, run.plain_server, run.roles["S1"])


def consumer(run: Run, slot: str = NAME, failover: bool = False) -> SlotConsumer:
    return SlotConsumer(run.application, run.directory / f"{slot}.log", slot, failover)


def failover_consumer(run: Run) -> SlotConsumer:
    return consumer(run, failover=True)


ALL_FOLLOWERS = (subscriber, named_as_a_standby, consumer)


def seeded(seed: int, minutes: float, first_round: int = 1) -> Scenario:
    return Scenario(lambda run: run.play_rounds(seed, minutes, first_round), followers=ALL_FOLLOWERS)


def by_hand(steps: str) -> Scenario:
    return Scenario(_playing(steps), followers=ALL_FOLLOWERS)


def _playing(steps: str) -> Callable[[Run], None]:
    return lambda run: run.play(steps)


def _late_fork(run: Run) -> None:
    """Before it is refused, a diverged node is sent its last segment up to the fork, and seems to stream.

    It must run as a standby before it has a successor, so the others pause once they have revoked its lease.
    """
    old = run.roles["P"]
    run.application.sql(FILL_SEGMENT)
    run.cluster.wait_for_replay()

    began = time.time()
    run.play("isolate P")
    comes_true(lambda: run.sessions.has_failed_since("writer-read", began), every_s=0.05)
    run.play("pause S1; pause S2")
    comes_true(lambda: run.cluster.try_query(old, "select pg_is_in_recovery()") == "t", stalled_s=20)
    run.play("resume S1; resume S2; failover; heal P")


def _readers_stay(run: Run) -> None:
    sick = run.roles["P"]

    def reads_on_a_standby() -> bool:
        read = run.sessions.last_read("reader")
        return read is not None and read.node != sick

    if not comes_true(reads_on_a_standby):
        run.observe("readers-moved", f"no standby gets the readers from the primary {sick}")

    began = time.time()
    run.play("isolate P; failover")
    moved = [one for one in run.sessions.operations if one.via == READER and one.began > began]
    if on_the_sick_node := [one for one in moved if one.node == sick]:
        run.observe("readers-moved", f"the isolated {sick} answered {len(on_the_sick_node)} reads of readers")


def _slot_created_again(run: Run) -> None:
    """The old primary must not keep a slot that the user has replaced on the new one."""
    old = run.roles["P"]
    run.start(first := consumer(run))
    run.play("sleep 3")
    run.cluster.switch_over(run.roles["S1"])
    run.play("failover")

    run.remove(first)
    run.start(failover_consumer(run))
    run.recover()
    run.cluster.switch_over(old)


def _one_standby_lacks_a_slot(run: Run) -> None:
    """S1 wins a tie by its name. No WAL is under way at the crash, or either might have more."""
    run.play("suspend S1 slotsync")
    run.start(consumer(run, f"{NAME}_second", failover=True))
    run.await_slots([run.roles["S2"]])

    with run.sessions.suspended():
        run.cluster.wait_for_replay()
        run.play("sleep 3; crash P; unsuspend S1")
    run.play("failover")


def _senders_taken(run: Run) -> None:
    with all_senders_taken(run.application):
        run.play("cut S1; cut S2; sleep 15; recover")


def _consumer_falls_behind(run: Run) -> None:
    """A slot must keep its WAL while the volume has room."""
    run.start(behind := consumer(run))
    with behind.suspended():
        for _ in range(BEHIND_SEGMENTS // 10):
            run.application.sql(*["select pg_logical_emit_message(true, '', ''), pg_switch_wal()"] * 10)
            run.cluster.wait_for_replay()
        run.application.sql("checkpoint")


def _restart_in_place(run: Run) -> None:
    """Crash recovery shows the commits that were waiting, so a retry finds its row and writes nothing."""
    run.play("cut S1; cut S2; sleep 1; kill P postgres; sleep 10; crash P; heal S1; heal S2; failover 30")


SCENARIOS = {
    "cancelled-waits": Scenario(_playing(REVOCATION), (*PLAIN, *IMPATIENT), nodes=3),
    "restart-in-place": Scenario(_restart_in_place, PLAIN, nodes=3),
    "subscriber": Scenario(_playing(REVOCATION), PLAIN, [subscriber], nodes=3),
    "ordinary-slot": Scenario(_playing(REVOCATION), PLAIN, [consumer], nodes=3),
    "failover-slot": Scenario(_playing(REVOCATION), PLAIN, [failover_consumer], nodes=3),
    "named-as-a-standby": Scenario(_playing(REVOCATION), PLAIN, [named_as_a_standby], nodes=3),
    "slot-created-again": Scenario(_slot_created_again, PLAIN),
    "one-standby-lacks-a-slot": Scenario(_one_standby_lacks_a_slot, PLAIN, [failover_consumer], nodes=3),
    "consumer-falls-behind": Scenario(_consumer_falls_behind, PLAIN),
    "senders-taken": Scenario(_senders_taken, PLAIN),
    "late-fork": Scenario(_late_fork, PLAIN, nodes=3),
    "readers-stay": Scenario(_readers_stay, PLAIN, nodes=3),
    "forwarded-clients": Scenario(
        _playing("ec2 down; cut P; failover; heal P; commit; answers"), (*PLAIN, "waiting", "pool-waiting")
    ),
    # Only the node that boots last has every commit.
    "standby-boots-first": Scenario(
        _playing("crash S1; commit; sleep 5; crash P; start S1; failover 45"),
        PLAIN,
        nodes=2,
        all_go_down=True,
    ),
    "old-primary-boots-first": Scenario(
        _playing("crash P; failover; roles; sleep 5; crash P; start S1; failover 45"),
        PLAIN,
        nodes=2,
        all_go_down=True,
    ),
}
