"""A physical migration has at most one writer, and loses no commit, wherever it is interrupted (X10)."""

from __future__ import annotations

import json
import os
import signal
import subprocess
import time

import pytest

from primacy.node.control_client import ControlClient, Refused
from rehearsal.clients.history import Ack, lost, overlapping
from tests.contract.failover.test_agents import World, world
from tests.contract.postgres_nodes import MEMBERS, until
from tests.contract.region.test_watching import history

from .physical_source import ADDRESSES, Operator, Server, clients, servers

__all__ = ["servers", "world"]
pytestmark = pytest.mark.lab


def writers(acks: list[Ack], since: float) -> set[str]:
    """Wait for some writes that were sent after `since`, and return the sides that took them."""
    until(lambda: sum(ack.sent > since for ack in acks) >= 5)
    return {"source" if ack.node in ADDRESSES else "target" for ack in acks if ack.sent > since}


def state(world: World) -> str:
    return (world.status("db1").get("partner") or {}).get("state", "")


def problems(world: World) -> set[str]:
    return {problem["error"] for problem in world.status("db1").get("problems", ())}


def order(world: World, step: str, **words: object):
    return ControlClient(world.nodes["db1"].plan.run_dir / "control.sock").order("region", step=step, **words)


def go_back(operator: Operator, acks: list[Ack]) -> None:
    operator.do(operator.run("back")["action"])
    assert writers(acks, time.time()) == {"source"}
    until(lambda: operator.world.status("db1")["partner"]["streaming"])
    operator.await_streaming()


@pytest.mark.guard
def test_a_switch_that_is_killed_at_each_step_while_the_source_restarts_leaves_one_writer_or_none(
    world: World, servers: tuple[Server, Server]
) -> None:
    operator = Operator(world, servers)
    operator.move_in()
    with clients() as acks:
        operator.killed("move-begun", "begin")
        operator.restart_source()
        assert writers(acks, time.time()) == {"source"}

        # Neither a stopped primary nor one in recovery is a fence.
        begun = operator.run("begin")
        servers[0].stop()
        assert (
            operator.attempt("complete", f"--token={begun['token']}", "--timeout-s=2")["error"] == "NotReady"
        )
        (servers[0].data / "standby.signal").touch()
        servers[0].start()
        operator.killed(
            "move-canceled", "complete", f"--token={operator.run('begin')['token']}", "--timeout-s=2"
        )
        (servers[0].data / "standby.signal").unlink()
        operator.restart_source()
        assert (writers(acks, time.time()), state(world)) == ({"source"}, "standby")

        # A switch that `back` has canceled promotes nothing, even if it has seen the fence.
        begun = operator.run("begin")
        operator.demote(begun["action"])
        operator.killed("move-fenced", "complete", f"--token={begun['token']}")
        operator.restart_source()
        promotion = operator.run("back")["action"]
        assert operator.attempt("complete", f"--token={begun['token']}")["error"] == "Busy"
        operator.do(promotion)
        assert (writers(acks, time.time()), state(world)) == ({"source"}, "standby")
        operator.await_streaming()

        for point in ("move-handed", "move-serves"):
            begun = operator.run("begin")
            operator.demote(begun["action"])
            operator.killed(point, "complete", f"--token={begun['token']}")
            operator.restart_source()
            assert writers(acks, time.time()) == {"target"}  # without the command
            assert operator.switch()["notes"] == []

            operator.killed("move-returned", "back")
            operator.restart_source()
            go_back(operator, acks)

    present = {i for (i,) in servers[0].sql("SELECT i FROM t")}
    assert (overlapping(acks), lost(acks, present)) == ([], [])
    assert not list(world.place.glob("*/srv/diverged")), "nothing was rewound"
    assert not list(world.place.glob("*/srv/main.kept-*")), "nothing was copied again"
    kinds = {kind for kind, _, _ in history(world, "db1")}
    assert kinds & {"migration", "region-change"} == {"migration"}


def test_a_switch_stops_waiting_when_it_is_canceled_and_warns_against_a_late_demotion(
    world: World, servers: tuple[Server, Server]
) -> None:
    operator = Operator(world, servers)
    operator.move_in()
    late = operator.attempt("complete", f"--token={operator.run('begin')['token']}", "--timeout-s=1")
    assert (late["error"], "too late to demote" in late["remedy"]) == ("NotReady", True)

    waiting = operator.begin("complete", f"--token={operator.run('begin')['token']}", "--timeout-s=100")
    with pytest.raises(subprocess.TimeoutExpired):
        waiting.wait(5)
    operator.run("back")
    assert json.loads(waiting.communicate(timeout=60)[0])["error"] == "Busy"


def test_the_copy_continues_after_a_failover_of_the_source(
    world: World, servers: tuple[Server, Server]
) -> None:
    old, new = servers
    operator = Operator(world, servers)
    operator.build()
    described = operator.run("prepare", stdin=operator.request())["source"]
    [(checkpointer,)] = old.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'")
    os.kill(checkpointer, signal.SIGSTOP)  # holds the copy up
    operator.configure(described)
    until(lambda: bool(old.sql("SELECT 1 FROM pg_stat_progress_basebackup")))
    assert operator.run("status")["phase"] == "copying"

    old.stop("immediate")
    new.sql("SELECT pg_promote()")
    new.sql("INSERT INTO t VALUES (1)")

    operator.await_streaming()
    for node in world.nodes.values():
        until(lambda: node.sql("SELECT i FROM t") == [(1,)])  # noqa: B023
        assert node.sql("SELECT count(*) FROM pg_file_settings WHERE sourcefile ~ 'auto'") == [(0,)]
    [(end,)] = new.sql("SELECT pg_current_wal_lsn()")
    until(lambda: new.sql(f"SELECT restart_lsn >= '{end}' FROM pg_replication_slots") == [(True,)])
    assert old.address.replace(".", "-") in operator.attempt("begin")["message"], "it could not be fenced"

    assert operator.run("abort")["slots_left"] == [old.address]
    assert (new.sql("SELECT 1 FROM pg_replication_slots"), operator.attempt("begin")["error"]) == (
        [],
        "NoMigration",
    )


def test_the_nodes_are_rewound_after_the_source_has_lost_commits_in_a_failover(
    world: World, servers: tuple[Server, Server]
) -> None:
    old, new = servers
    operator = Operator(world, servers)
    operator.move_in()
    new.stop()
    old.sql("INSERT INTO t VALUES (1)")
    until(lambda: world.nodes["db2"].sql("SELECT i FROM t") == [(1,)])

    old.stop("immediate")
    new.start()
    new.sql("SELECT pg_promote()")
    new.sql("INSERT INTO t VALUES (2)")
    new.sql("CHECKPOINT")

    until(lambda: {(m["state"], m["timeline"]) for m in world.status("db1")["members"]} == {("streaming", 2)})
    for node in world.nodes.values():
        until(lambda: node.sql("SELECT i FROM t") == [(2,)])  # noqa: B023
        assert node.sql("SELECT count(*) FROM pg_file_settings WHERE sourcefile ~ 'auto'") == [(0,)]
    assert not list(world.place.glob("*/srv/main.kept-*")), "nothing was copied again"


@pytest.mark.guard
def test_nothing_but_the_switch_promotes_and_a_source_that_is_promoted_by_hand_is_reported(
    world: World, servers: tuple[Server, Server]
) -> None:
    operator = Operator(world, servers)
    operator.move_in()
    for step, words in (("takeover", {"accept_loss": True}), ("detach", {}), ("detach", {"as_writer": True})):
        with pytest.raises(Refused):
            order(world, step, **words)
    assert (operator.attempt("finish")["error"], state(world)) == ("Refused", "standby")

    primary = world.nodes[operator.switch()["primary"]]
    assert operator.attempt("abort")["error"] == "Refused"
    servers[1].sql("SELECT pg_promote()")

    until(lambda: "SourcePromoted" in problems(world))
    assert operator.run("status")["problem"]["code"] == "SourcePromoted"
    assert "error" in operator.attempt("back")
    assert operator.attempt("finish")["error"] == "Refused"

    for server in servers:
        server.stop()
    with clients() as acks:
        assert writers(acks, time.time()) == {"target"}
        operator.killed("move-detached", "finish")
        until(lambda: operator.run("status")["phase"] == "finishing")
        assert "migrate finish" in operator.run("status")["problem"]["hint"]
        operator.run("finish")
        assert {ack.node for ack in acks} == {MEMBERS[primary.name]}
    assert primary.sql("SELECT to_regrole('primacy_move_in')") == [(None,)]
    until(lambda: state(world) == "detached")  # as of the agent's next round


def test_the_pause_lasts_from_a_smart_shutdown_until_the_writer_is_reached(
    world: World, servers: tuple[Server, Server]
) -> None:
    operator = Operator(world, servers)
    operator.move_in()

    begun = operator.run("begin")
    waiting = operator.begin("complete", f"--token={begun['token']}")
    primary = operator.do(begun["action"])
    watching = "SELECT 1 FROM pg_stat_activity WHERE usename = 'primacy_move_in' AND query = ''"
    until(lambda: bool(primary.sql(f"{watching} AND backend_start < now() - interval '0.3 s'")))
    began = time.monotonic()
    primary.stop("smart")
    stopped = time.monotonic()
    with pytest.raises(subprocess.TimeoutExpired):
        waiting.wait(1)
    down_s = time.monotonic() - stopped
    primary.start()
    answer = json.loads(waiting.communicate(timeout=120)[0])

    assert answer["notes"] == []
    assert down_s <= answer["demotion_s"] < answer["pause_s"] <= time.monotonic() - began + 1
