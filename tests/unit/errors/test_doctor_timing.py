"""The doctor takes neither a job that is under way nor an agent's older view for a problem."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest
import yaml
from tests.support.world import World
from tests.unit.runtime.commands.test_pausing import order
from tests.unit.test_config import but

from failover_agent.adapters.linux.systemd import SystemdUnit
from failover_agent.config import load
from failover_agent.errors import FailoverPaused, HalfRewoundDirectory, NoAgent
from primacy.node.control_client import ControlClient
from primacy.node.ctl.doctor.checks import attempt
from primacy.node.ctl.doctor.host import Host
from primacy_base.common.cluster_status import ClusterStatus


@pytest.fixture
def world() -> World:
    world = World("db1", "db2")
    assert world.bring_up() == "db1"
    return world


@pytest.fixture
def host(tmp_path: Path) -> Host:
    """The doctor's view of db2."""
    path = tmp_path / "agent.yml"
    config = but("state_dir", str(tmp_path))
    config |= {"node": "db2", "instance": config["instance"] | {"id": "i-2"}}
    path.write_text(yaml.safe_dump(config))
    return Host(load(path), SystemdUnit("none.service"))


def let_the_agent_answer(monkeypatch: pytest.MonkeyPatch, status: ClusterStatus | None) -> None:
    def cluster(_: ControlClient) -> ClusterStatus:
        if status is None:
            raise NoAgent("no agent", hint="It is a test.")
        return status

    monkeypatch.setattr(ControlClient, "cluster", cluster)


@pytest.mark.parametrize(
    ("agent", "is_interrupted"), [("rewinds", False), ("rests", True), ("is down", True)]
)
def test_a_rewind_is_interrupted_only_if_no_agent_works_on_it(
    world: World, host: Host, monkeypatch: pytest.MonkeyPatch, agent: str, is_interrupted: bool
) -> None:
    db2 = world.nodes["db2"].agent
    statuses = {"rests": db2.cluster(), "is down": None}

    def rewind(progress) -> None:
        progress("rewind 42 %")
        statuses["rewinds"] = db2.cluster()

    world.postmaster_dies("db2")
    db2.context.observe()
    assert db2.context.jobs.start("rewind", rewind)
    world.run(1)
    let_the_agent_answer(monkeypatch, statuses[agent])
    (host.plan.state_dir / "rewind-begun.json").touch()

    assert isinstance(attempt(host.server), HalfRewoundDirectory) == is_interrupted


@pytest.mark.parametrize(("lease", "is_reported"), [("paused", True), ("resumed", False), ("unknown", True)])
def test_a_pause_that_the_lease_no_longer_has_is_no_problem(
    world: World, host: Host, monkeypatch: pytest.MonkeyPatch, lease: str, is_reported: bool
) -> None:
    order(world, True)
    world.run(2)
    let_the_agent_answer(monkeypatch, world.nodes["db2"].agent.cluster())
    items = {"paused": world.lease(), "resumed": replace(world.lease(), paused=""), "unknown": None}

    errors = host.agent(lambda: items[lease]).errors

    assert any(isinstance(error, FailoverPaused) for error in errors) == is_reported
