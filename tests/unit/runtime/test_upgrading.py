"""A major upgrade is undone before its lease write and completed after it, whatever dies meanwhile (U1)."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Any

import pytest
from tests.support import major_upgrade as points
from tests.support.major_upgrade import NEW, OLD, UpgradeWorld
from tests.support.requests import give, let_decide, place
from tests.support.safety import overlapping_gates
from tests.support.world import Died

from failover_agent.core.facts.upgrading import SWITCH_S
from failover_agent.core.model import LeaseItem, LeaseSeen, Mode, ServerState, Unknown, WriteAccepted
from failover_agent.core.snapshot import Snapshot

MODES = ("async", "quorum", "strict")
DEATHS = pytest.mark.parametrize("with_host", [False, True], ids=["agent", "host"])


def cluster(nodes: int = 3, mode: Mode = "quorum", **how: Any) -> UpgradeWorld:
    world = UpgradeWorld(*(f"db{n + 1}" for n in range(nodes)), mode=mode, **{"failsafe": True, **how})
    assert world.bring_up() == "db1"
    world.run(3)
    return world


def order(world: UpgradeWorld, limit_s: float = 60) -> dict[str, Any]:
    return give(world.nodes[world.primary()].agent, "upgrade", limit_s=limit_s)


def status(world: UpgradeWorld, node: str = "") -> dict[str, Any]:
    found: Any = world.nodes[node or world.primary()].agent.cluster()["upgrade"]
    return found or {}


def ends(world: UpgradeWorld, state: str, version: int) -> None:
    """Wait for the outcome on every node that is up, and check that nothing acknowledged was lost."""
    world.run_until(lambda: world.is_healthy() and status(world).get("under_way") is False, 120)
    world.run(2)
    up = [name for name, node in world.nodes.items() if node.up]
    assert status(world)["state"] == state
    assert {world.upgrades[name].version for name in up} == {version}
    assert {world.postgres(name).disk.system for name in up} == {world.lease().system_identifier}
    assert not world.lease().is_upgrading
    assert world.lease().schema_version < 5
    assert (overlapping_gates(world), world.served_unnamed, world.stopped_with_open_gate) == ([], [], [])
    disk = world.postgres(world.primary()).disk
    assert version == OLD or disk.history[0].lsn >= max(u.old.end for u in world.upgrades.values() if u.old)
    assert disk.end >= max(world.acknowledged.values())


def was_cloned(world: UpgradeWorld, name: str) -> bool:
    return sum(start.startswith("clone") for start in world.postgres(name).starts) > 1  # once at the start


@pytest.mark.parametrize(
    ("nodes", "mode"), [*((n, m) for n in (2, 3) for m in MODES), (1, "async"), (1, "quorum")]
)
def test_the_primary_serves_the_new_version_in_a_new_epoch_and_no_standby_is_cloned(
    nodes: int, mode: Mode
) -> None:
    world = cluster(nodes, mode)
    before, incarnation = world.lease(), world.nodes["db1"].agent.report().incarnation

    assert order(world)["begun"]
    ends(world, "done", NEW)

    assert (world.primary(), world.lease().epoch) == ("db1", before.epoch + 1)
    assert not any(was_cloned(world, name) for name in world.nodes)
    assert world.nodes["db1"].agent.report().incarnation != incarnation
    assert list(status(world)["seconds"]) == ["stop", "pg_upgrade", "standbys", "switch", "start", "promote"]
    assert status(world)["downtime_s"] == pytest.approx(sum(status(world)["seconds"].values()), abs=0.1)


def test_the_new_timeline_is_above_every_old_one_and_a_failover_follows() -> None:
    world = cluster()
    for _ in range(2):
        lost = world.primary()
        world.power_off(lost)
        world.run_until(world.is_healthy)
        world.power_on(lost)
        world.run_until(world.is_healthy)
        world.run(3)
    before = world.lease().highest_timeline

    order(world)
    ends(world, "done", NEW)
    assert world.lease().timeline > before > 2

    world.power_off(world.primary())
    ends(world, "done", NEW)


@DEATHS
@pytest.mark.parametrize("point", points.BEFORE_THE_COMMIT)
@pytest.mark.parametrize("nodes", [1, 3])
def test_a_death_before_the_commit_leaves_the_old_version_and_a_second_try_works(
    nodes: int, point: str, with_host: bool
) -> None:
    world = cluster(nodes)
    world.die_at(point, with_host=with_host)
    try:
        order(world)
    except Died:
        world._died(world.nodes["db1"])
    world.run_until(lambda: bool(world.died))
    ends(world, "undone", OLD)

    assert order(world)["begun"]
    ends(world, "done", NEW)


@pytest.mark.parametrize("mode", MODES)
def test_standbys_take_over_with_the_old_version_if_the_primary_is_lost_before_the_commit(mode: Mode) -> None:
    world = cluster(mode=mode)
    world.die_at("upgrade-built-before-commit", with_host=True, comes_back=False)
    order(world)
    world.run_until(lambda: bool(world.died))
    ends(world, "undone", OLD)

    world.power_on("db1")
    ends(world, "undone", OLD)


@DEATHS
@pytest.mark.parametrize("point", points.AFTER_THE_COMMIT)
@pytest.mark.parametrize("nodes", [1, 3])
def test_a_death_after_the_commit_ends_with_the_new_version(nodes: int, point: str, with_host: bool) -> None:
    world = cluster(nodes)
    world.die_at(point, with_host=with_host)
    order(world)
    world.run_until(lambda: bool(world.died))

    ends(world, "done", NEW)
    assert not any(was_cloned(world, name) for name in world.nodes)


@pytest.mark.parametrize("mode", MODES)
def test_a_built_standby_takes_over_if_the_primary_is_lost_after_the_commit(mode: Mode) -> None:
    world = cluster(mode=mode)
    world.die_at("upgrade-committed-before-switch", with_host=True, comes_back=False)
    order(world)
    world.run_until(lambda: bool(world.died))
    ends(world, "done", NEW)

    world.power_on("db1")
    ends(world, "done", NEW)
    assert world.primary() != "db1"
    assert "clone" not in world.rules_of("db1")


def test_a_primary_whose_agent_is_slow_to_restart_keeps_its_role() -> None:
    world = cluster()
    order(world)
    world.run_until(lambda: "db1" in world.restarts)

    world.restarts["db1"] += 0.75 * SWITCH_S
    ends(world, "done", NEW)

    assert world.primary() == "db1"


class PrefersDb2(UpgradeWorld):
    """All nodes are in one zone, and db2 has the highest priority."""

    def adapt(self, ports, settings):
        me = replace(settings.me, az="az-1")
        return super().adapt(ports, replace(settings, me=me, priority=int(me.name == "db2")))


@pytest.mark.parametrize("mode", MODES)
def test_a_primary_that_reboots_after_the_commit_keeps_its_role_whatever_its_rank(mode: Mode) -> None:
    world = PrefersDb2("db1", "db2", "db3", mode=mode, failsafe=True)
    assert world.bring_up() == "db1"
    world.run(3)
    world.die_at("upgrade-committed-before-switch", with_host=True, comes_back=False)
    order(world)
    world.run_until(lambda: "upgrade-primary-first" in world.rules_of("db2"))

    world.run(SWITCH_S / 3)
    world.power_on("db1")
    ends(world, "done", NEW)

    assert world.primary() == "db1"


def test_an_operator_who_accepts_the_loss_ends_the_wait_for_a_lost_primary() -> None:
    world = cluster()
    world.die_at("upgrade-committed-before-switch", with_host=True, comes_back=False)
    order(world)
    world.run_until(lambda: "upgrade-primary-first" in world.rules_of("db2"))
    world.run(SWITCH_S / 4)

    assert give(world.nodes["db2"].agent, "failover", to="db2", accept_loss=True)["ok"]
    world.run(SWITCH_S / 4)

    assert world.acknowledges("db2")


def test_failed_reads_of_the_lease_do_not_prolong_the_wait_for_a_lost_primary(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    world = cluster()
    world.die_at("upgrade-committed-before-switch", with_host=True, comes_back=False)
    order(world)
    world.run_until(lambda: "upgrade-primary-first" in world.rules_of("db2"))

    world.run(SWITCH_S / 2)
    with monkeypatch.context() as outage:
        outage.setattr(world.store, "read", lambda: Unknown("timed out"))
        world.run(3)
    world.run(SWITCH_S / 2 + 10)

    assert world.acknowledges("db2") or world.acknowledges("db3")


@DEATHS
@pytest.mark.parametrize("point", [*points.ON_A_STANDBY, *points.IN_AN_UNDO])
def test_a_death_of_a_standby_or_during_an_undo_leaves_the_old_version(point: str, with_host: bool) -> None:
    world = cluster()
    world.upgrades["db3"].fails = "link" if point in points.IN_AN_UNDO else ""
    world.die_at(point, with_host=with_host)
    order(world)
    world.run_until(lambda: bool(world.died))

    ends(world, "undone", OLD)


def lags(world: UpgradeWorld) -> None:
    world.lagging.add("db3")
    world.postgres("db1").disk.end += 10  # one commit
    world.run_until(lambda: not world.lease().is_upgrading and world.attempts > 0)
    world.lagging.clear()


@pytest.mark.parametrize(
    ("fault", "why"),
    [
        (lambda w: setattr(w.upgrades["db1"], "fails", "upgrade"), "upgrade fails"),
        (lambda w: setattr(w.upgrades["db2"], "fails", "link"), "db2: link fails"),
        (lambda w: w.power_off("db3"), "the agent of db3 does not answer"),
        (lags, "db3: major upgrade: it stopped at checkpoint"),
    ],
)
def test_any_failure_is_undone_in_place_and_named(fault: Callable[[UpgradeWorld], None], why: str) -> None:
    world = cluster()
    before = world.lease()
    order(world)
    fault(world)
    ends(world, "undone", OLD)

    assert status(world)["why"].startswith(why)
    assert (world.primary(), world.lease().epoch) == ("db1", before.epoch)


def test_slow_standbys_do_not_cost_the_primary_its_lease_after_the_commit(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    world = cluster()
    slow = world.nodes["db3"].agent.context.jobs
    order(world, limit_s=300)
    monkeypatch.setattr(slow, "doing", lambda: "upgrade: linking")
    world.run(70)
    monkeypatch.undo()
    ends(world, "done", NEW)

    assert "upgrade-gives-way" not in world.rules_of("db1")


def test_an_upgrade_that_takes_too_long_is_undone() -> None:
    world = cluster()
    order(world, limit_s=2)
    world.freeze("db3")
    world.run(4)
    world.thaw("db3")
    ends(world, "undone", OLD)

    assert status(world)["why"] == "it was not complete after 2 s"


@pytest.mark.parametrize("lands", ["at once", "after the cancellation"])
def test_a_commit_without_an_answer_is_never_undone_while_it_can_land(lands: str) -> None:
    world = cluster(failsafe=False)
    store, sent = world.store, list[tuple[LeaseItem, Any]]()
    old, write = world.lease().system_identifier, store.write

    def delayed(item: LeaseItem, *, only_if: Any) -> Any:
        if item.system_identifier == old:
            return write(item, only_if=only_if)
        sent.append((item, only_if))
        return Unknown("timed out")

    store.write = delayed  # type: ignore[method-assign]
    order(world, limit_s=2)
    world.run_until(lambda: bool(sent))
    world.run(4)  # past the limit, within the lease
    assert all(upgrade.built() for upgrade in world.upgrades.values())
    if lands != "at once":
        world.run_until(lambda: not all(upgrade.built() for upgrade in world.upgrades.values()))
    outcome = write(sent[0][0], only_if=sent[0][1])
    store.write = write  # type: ignore[method-assign]

    assert isinstance(outcome, WriteAccepted) == (lands == "at once")
    ends(world, *(("done", NEW) if lands == "at once" else ("undone", OLD)))


def test_a_commit_that_lands_during_an_observation_keeps_the_new_data(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    world = cluster()
    observer, before = world.nodes["db1"].agent.observer, world.lease()
    look = observer.observe

    def torn(*args: Any, **named: Any) -> Snapshot:
        seen = look(*args, **named)
        return seen.but(lease=LeaseSeen(before, seen.now, seen.now))

    monkeypatch.setattr(observer, "observe", torn)
    order(world)
    ends(world, "done", NEW)

    assert world.primary() == "db1"


def test_a_primary_that_cannot_switch_gives_way_to_a_built_standby() -> None:
    world = cluster()
    world.upgrades["db1"].fails = "switch"
    order(world)
    world.run_until(lambda: world.acknowledges("db2") or world.acknowledges("db3"), 90)

    world.upgrades["db1"].fails = ""
    ends(world, "done", NEW)


@pytest.mark.parametrize("delayed", [False, True])
def test_a_standby_that_is_held_back_keeps_its_data_and_never_takes_over_until_it_joins(
    delayed: bool,
) -> None:
    world = cluster(mode="async")
    world.late = {"db3": 60} if delayed else {}
    world.start_agent("db3")
    world.run(1)
    held, old = world.upgrades["db3"], world.lease().system_identifier
    held.hold_back = True
    order(world)
    world.run_until(lambda: status(world, "db1")["state"] == "done")
    held.to_version = 0  # the playbook removes what it prepared
    for name in ("db1", "db2"):
        world.power_off(name)
    world.start_agent("db3")
    world.run(30)

    postgres = world.postgres("db3")
    assert (postgres.state, postgres.disk.system, held.version) == (ServerState.STOPPED, old, OLD)
    assert world.rules_of("db3")[-1] == "held-back"
    assert world.lease().last_holder == "db1"

    held.to_version, held.hold_back = NEW, False
    for name in ("db1", "db2"):
        world.power_on(name)
    ends(world, "done", NEW)
    assert was_cloned(world, "db3")


def test_a_delayed_standby_is_not_waited_for_and_is_cloned() -> None:
    world = cluster()
    world.late = {"db3": 60}
    world.start_agent("db3")
    world.run(1)

    assert order(world)["links"] == ["db2"]
    ends(world, "done", NEW)
    assert (was_cloned(world, "db2"), was_cloned(world, "db3")) == (False, True)


def test_pacemaker_sees_no_failure_and_the_primary_stays() -> None:
    world = cluster()
    let_decide(world, "pacemaker")
    order(world)

    def answers() -> list[int]:
        asked = [("db1", "monitor"), ("db1", "route-monitor"), ("db2", "monitor")]
        return [world.nodes[name].agent.ask_for_pacemaker(what, "")[0] for name, what in asked]

    while status(world, "db1")["state"] != "done":
        if all(node.runs and node.agent.loop.seen for node in world.nodes.values()):
            assert answers() == [8, 0, 0]
        world.run(0.05)
    ends(world, "done", NEW)
    assert world.primary() == "db1"


def test_an_order_is_dropped_if_its_checkpoints_outlast_the_command(monkeypatch: pytest.MonkeyPatch) -> None:
    world = cluster()
    monkeypatch.setattr(type(world.postgres("db1")), "checkpoint", lambda _: world.run(30))

    assert order(world)["error"] == "UpgradeRefused"
    assert world.nodes["db1"].agent.context.upgrades.part is None


@pytest.mark.parametrize(
    ("fault", "why"),
    [
        (lambda w: setattr(w.upgrades["db3"], "to_version", 0), "db3 is not prepared"),
        (lambda w: setattr(w.upgrades["db1"], "to_version", 0), "db1 is not prepared"),
        (
            lambda w: setattr(w.upgrades["db3"], "to_version", 19),
            "db3 is prepared for version 19, the primary for 18",
        ),
        (
            lambda w: setattr(w.upgrades["db1"], "hold_back", True),
            "db1 is the primary, and cannot be held back",
        ),
        (lambda w: w.stop_agent("db2"), "the agent of db2 does not answer"),
        (lambda w: setattr(w.postgres("db2"), "streaming", False), "db2 is not streaming from db1"),
        (lambda w: w.postgres("db2").fall_behind(60), "db2 has 480 MB of WAL to replay"),
        (lambda w: place(w.nodes["db1"].agent, "switchover", to=""), "a switchover from db1 is in progress"),
        (
            lambda w: [setattr(w.upgrades[name], "hold_back", True) for name in ("db2", "db3")],
            "mode strict needs 1 upgraded standbys, and cannot count on db2, db3",
        ),
    ],
)
def test_an_upgrade_that_cannot_work_is_refused_by_name(
    fault: Callable[[UpgradeWorld], None], why: str
) -> None:
    world = cluster(mode="strict")
    fault(world)

    told = order(world)

    assert (told["ok"], told["error"], told["value"]) == (False, "UpgradeRefused", why)
    assert world.nodes["db1"].agent.context.upgrades.part is None
