"""Saved decisions: they survive the round trip, are bounded, and never make the agent wait."""

from __future__ import annotations

import json
import os
import queue
import random
from dataclasses import replace
from pathlib import Path

import pytest
from click.testing import CliRunner
from tests.unit.monitor.recorded import RecordedWorld

from failover_agent.adapters import saved_decisions as files
from failover_agent.core.rules import decide
from failover_agent.core.rules.rule import Decision
from failover_agent.core.snapshot import Snapshot
from failover_agent.runtime.primary_changes import PrimaryChanges, step_of
from primacy.node.ctl.main import main


def saved(seen: Snapshot, decision: Decision) -> files.SavedDecision:
    return files.SavedDecision("1.0", 1e9, files.plain_decision(decision), seen)


@pytest.fixture
def claim(tmp_path: Path) -> tuple[Snapshot, Decision]:
    world = RecordedWorld(tmp_path, mode="quorum")
    world.lose_power("db1")
    return world.saved[-1]


@pytest.mark.parametrize("seed", range(6))
def test_a_saved_snapshot_gives_the_same_decision(tmp_path: Path, seed: int) -> None:
    dice = random.Random(seed)  # noqa: S311  # repeatable faults
    world = RecordedWorld(tmp_path, mode=dice.choice(["async", "quorum"]), heartbeats=dice.random() < 0.5)
    for fault in dice.sample(["power", "crash", "switchover", "freeze"], 4):
        primary = world.primary()
        if fault == "switchover":
            world.order_switchover("")
        elif fault == "crash":
            world.postmaster_dies(primary)
        else:
            down, up = (world.power_off, world.power_on) if fault == "power" else (world.freeze, world.thaw)
            down(primary)
            world.run(dice.uniform(8, 12))
            up(primary)
        world.run(10)
        world.run_until(world.is_healthy)

    assert {step_of(decision) for _, decision in world.saved} == {"claim", "give-up", "stop"}
    assert not world.said("primary-change-not-logged")
    for seen, decision in world.saved:
        text = files.to_text(saved(seen, decision))
        json.loads(text, parse_constant=pytest.fail)  # standard JSON
        (tmp_path / "saved.json").write_text(text)
        again = files.load(tmp_path / "saved.json").snapshot
        assert decide(again) == decision
        assert again == seen


def test_explain_shows_whether_this_release_decides_the_same(
    tmp_path: Path, claim: tuple[Snapshot, Decision]
) -> None:
    seen, decision = claim
    file = tmp_path / "saved.json"

    for then, same in ((decision, True), (replace(decision, rule="not-me", actions=()), False)):
        file.write_text(files.to_text(saved(seen, then)))
        args = ["--config", "/nonexistent", "explain", "--snapshot", str(file)]
        answer = json.loads(CliRunner().invoke(main, [*args, "--json"]).stdout)
        assert (answer["rule"], answer["actions"], answer["same"]) == ("claim", ["Claim(epoch=1)"], same)
        assert ("not-me" in CliRunner().invoke(main, args).stdout) is not same


@pytest.mark.parametrize("content", [None, b"", b"{}", b"\xff\x00"])
def test_explain_refuses_a_file_that_is_no_saved_decision(tmp_path: Path, content: bytes | None) -> None:
    file = tmp_path / "saved.json"
    if content is not None:
        file.write_bytes(content)

    result = CliRunner().invoke(main, ["explain", "--snapshot", str(file), "--json"])

    assert (result.exit_code, json.loads(result.stdout)["error"]) == (1, "SnapshotUnreadable")


def test_only_the_newest_files_are_kept(tmp_path: Path, claim: tuple[Snapshot, Decision]) -> None:
    directory, events = tmp_path / "decisions", queue.Queue[str]()
    directory.mkdir()
    for epoch in range(files.KEPT_FILES):
        (directory / f"epoch-{epoch}-claim.json").touch()
        os.utime(directory / f"epoch-{epoch}-claim.json", (epoch, epoch))

    files.SavedDecisions(directory, "1.0", lambda event, **_: events.put(event), 0).save_later(
        *claim, 77, 1.0
    )

    assert events.get(timeout=30) == "snapshot-saved"
    kept = {int(path.name.split("-")[1]) for path in directory.iterdir()}
    assert kept == {*range(1, files.KEPT_FILES), 77}


def test_a_failing_disk_is_logged_and_later_decisions_are_still_saved(
    tmp_path: Path, claim: tuple[Snapshot, Decision]
) -> None:
    directory, events = tmp_path / "decisions", queue.Queue[str]()
    directory.touch()
    writer = files.SavedDecisions(directory, "1.0", lambda event, **_: events.put(event), 0)

    writer.save_later(*claim, 1, 1.0)
    assert events.get(timeout=30) == "snapshot-not-saved"
    directory.unlink()
    writer.save_later(*claim, 2, 1.0)
    assert events.get(timeout=30) == "snapshot-saved"


def test_a_writer_that_hangs_drops_decisions_instead_of_blocking(
    tmp_path: Path, claim: tuple[Snapshot, Decision]
) -> None:
    events: list[str] = []
    hung = files.SavedDecisions(tmp_path, "1.0", lambda event, **_: events.append(event), delay_s=1e6)

    for epoch in range(files.WAITING_MAX + 2):
        hung.save_later(*claim, epoch, 1.0)

    assert set(events) == {"snapshot-not-saved"}


def test_a_bug_in_the_saving_does_not_stop_a_failover(tmp_path: Path) -> None:
    world = RecordedWorld(tmp_path, mode="quorum")

    def broken(*_: object) -> None:
        raise TypeError("a bug")

    for node in world.nodes.values():
        context = node.agent.context
        node.agent.loop.on_decision = PrimaryChanges(
            context.journal, world.clock, lambda _: 0.0, broken
        ).update
    world.lose_power("db1")

    assert world.said("primary-change-not-logged", by=world.primary())
