"""`failoverctl region` shows a loss before it accepts one, and changes nothing unconfirmed."""

from __future__ import annotations

import json
from typing import Any

import pytest
from tests.sim.regions.long_cut import SKIPS
from tests.sim.regions.outages import AND_AGAIN, RARER
from tests.support.one_agent import OneAgent
from tests.support.pair_status import partner

from primacy.node.ctl.region import region
from primacy.node.monitor.overview import notices

LOSS = {
    "timeline": 3,
    "lsn": "0/4000000",
    "partner_lsn": "0/4001000",
    "bytes": 4096,
    "partner_silent_s": 42.0,
    "partner_reachable": False,
    "has_streamed": True,
    "has_witness": True,
}
DONE = {"ok": True, "changed": True, "writer": "west", "term": 2, "primary": "db1", "outage_s": 1.0}


@pytest.fixture
def standby(agent: OneAgent) -> OneAgent:
    agent.answers["/region"] = lambda body: DONE | ({"loss": LOSS} if body["step"] == "takeover" else {})
    return agent


def changes(agent: OneAgent) -> list[str]:
    return [body["step"] for body in sent(agent) if body.get("accept_loss") is not False]


def sent(agent: OneAgent) -> list[dict[str, Any]]:
    return [body for path, body in agent.requests if path == "/region"]


def test_without_accept_loss_a_takeover_only_shows_the_loss(standby: OneAgent) -> None:
    done = standby.run("region", "takeover", "--yes", "--json")

    assert (done.exit_code, json.loads(done.stdout)["loss"], changes(standby)) == (1, LOSS, [])


@pytest.mark.parametrize("args", [("takeover", "--accept-loss"), ("switchover",), ("detach",)])
@pytest.mark.parametrize(("typed", "is_sent"), [(None, False), ("n\n", False), ("y\n", True)])
def test_a_change_is_sent_once_and_only_after_a_yes(standby: OneAgent, args, typed, is_sent: bool) -> None:
    done = standby.run("region", *args, terminal=typed)

    assert (done.exit_code == 0, changes(standby)) == (is_sent, [args[0]] if is_sent else [])


def test_the_loss_is_shown_before_the_question(standby: OneAgent) -> None:
    done = standby.run("region", "takeover", "--accept-loss", terminal="n\n")

    assert all(str(LOSS[field]) in done.stderr for field in ("lsn", "partner_lsn", "bytes"))


@pytest.mark.parametrize(
    ("answer", "advice"),
    [({"witnessed": True}, "teardown`"), ({"witnessed": False}, "stopped")],
)
def test_a_detach_from_a_lost_partner_prints_the_remaining_steps(agent: OneAgent, answer, advice) -> None:
    agent.answers["/region"] = lambda _: DONE | answer

    assert advice in agent.run("region", "detach", "--partner-is-gone", "--yes").stdout


@pytest.mark.parametrize(("ended", "warns"), [(False, True), (True, False)])
def test_status_warns_until_the_witness_has_the_end(ended: bool, warns: bool) -> None:
    status = {"members": [], "partner": partner("detached", wrote_last=True, ended=ended)}

    assert any("could still accept writes" in one.detail for one in notices.of_status(status, 0)) == warns


def test_the_simulated_operator_types_every_command_and_flag() -> None:
    for name, command in region.commands.items():
        flags = {p.name for p in command.params if getattr(p, "is_flag", False)} - {"yes", "as_json"}
        flags -= {"loses_slots", "loses_unlogged"}  # a simulated pair has neither
        typed = [
            {w for w in flags if args.get(w)} for step, args in (*RARER, *AND_AGAIN, *SKIPS) if step == name
        ]
        assert set() in typed
        assert all({flag} in typed for flag in flags)


def test_an_independent_copy_is_requested_only_by_its_flag(standby: OneAgent) -> None:
    for flags in ((), ("--independent-copy",)):
        standby.run("region", "detach", "--yes", *flags)

    assert [body["independent_copy"] for body in sent(standby)] == [False, True]


def test_a_detach_awaits_a_slow_promotion(agent: OneAgent) -> None:
    result = {"changed": True, "promoted": True, "primary": "db1"}
    waiting = {"ok": False, "error": "StillWaiting", "why": "db1 is taking over"}
    agent.answers["/region"] = lambda _: waiting | {"progress": {"step": "promotion", "result": result}}
    agent.answers["/await-primary"] = lambda _: {"ok": True, "primary": "db2", "served_s": 0}

    done = agent.run("region", "detach", "--yes", "--json")

    assert json.loads(done.stdout).items() >= (result | {"primary": "db2"}).items()


@pytest.mark.parametrize("promoted", [False, True])
def test_a_detach_waits_for_the_writers_address_only_after_a_promotion(agent: OneAgent, promoted) -> None:
    agent.answers["/region"] = lambda _: {"ok": True, "changed": True, "promoted": promoted, "primary": "db1"}

    agent.run("region", "detach", "--yes")

    assert ("/await-writer" in dict(agent.requests)) is promoted


def test_a_switchover_names_the_writers_slots_before_the_question(standby: OneAgent) -> None:
    members = [{"name": "db2", "lost_logical_slots": ["cdc"]}]
    standby.answers["/cluster"] = lambda _: {"cluster": "east", "members": members}

    done = standby.run("region", "switchover", "--to", "west", terminal="n\n")

    assert ("cdc" in done.stderr, "unlogged" in done.stderr, changes(standby)) == (True, True, [])


@pytest.mark.guard
@pytest.mark.parametrize(
    ("options", "typed", "may_lose"),
    [(["--yes"], None, []), ([], "y\n", ["cdc"]), (["--yes", "--lose-logical-slots"], None, None)],
)
def test_a_switchover_may_lose_only_the_slots_that_were_accepted(standby, options, typed, may_lose) -> None:
    members = [{"name": "db2", "lost_logical_slots": ["cdc"]}]
    standby.answers["/cluster"] = lambda _: {"cluster": "east", "members": members}

    standby.run("region", "switchover", *options, terminal=typed)

    assert [body.get("may_lose") for body in sent(standby)] == [may_lose]


ARCHIVED = LOSS | {
    "bytes": None,
    "last_commit_at": "2027-01-04T10:11:12.5+00:00",
    "last_commit_is_exact": True,
    "archive": {"state": "readable", "bytes": 32 << 20, "left_out": ""},
}


def test_the_preview_gives_the_last_commit_and_the_archives_wal(agent: OneAgent) -> None:
    agent.answers["/region"] = lambda _: DONE | {"loss": ARCHIVED}

    shown = agent.run("region", "takeover").stderr

    assert ("2027-01-04 10:11:12" in shown, "32.0 MiB" in shown) == (True, True)


@pytest.mark.parametrize("loss", [ARCHIVED, LOSS | {"bytes": 0}], ids=["today", "an older agent"])
def test_the_preview_never_says_that_no_bytes_are_missing(agent: OneAgent, loss) -> None:
    agent.answers["/region"] = lambda _: DONE | {"loss": loss}

    assert "bytes" not in agent.run("region", "takeover").stderr


@pytest.mark.parametrize(("flags", "reads"), [((), True), (("--accept-loss", "--yes"), False)])
def test_only_a_preview_that_someone_decides_on_waits_for_the_archive(
    standby: OneAgent, flags, reads
) -> None:
    standby.run("region", "takeover", *flags)

    assert sent(standby)[0]["reads_archive"] is reads


def test_after_a_long_replay_the_real_loss_is_reported(agent: OneAgent) -> None:
    real = LOSS | {"lsn": "0/9000000"}
    result = DONE | {"loss": LOSS, "highest_timeline": 3}
    waiting = {"ok": False, "error": "StillWaiting", "why": "db1 is taking over"}

    def answer(body):
        if body["accept_loss"]:
            return waiting | {"progress": {"step": "promotion", "result": result}}
        return DONE | {"loss": real if body.get("highest_timeline") == 3 else LOSS}

    agent.answers["/region"] = answer
    agent.answers["/await-primary"] = lambda _: {"ok": True, "primary": "db1", "served_s": 0}

    done = agent.run("region", "takeover", "--accept-loss", "--yes", "--json")

    assert json.loads(done.stdout)["loss"] == real
