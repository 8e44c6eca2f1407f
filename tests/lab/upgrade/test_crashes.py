"""The primary's agent is killed, and the primary loses power, at each step of a major upgrade (U1).

Before the lease write the old version serves again, so all those steps share one cluster. Each test of a
later step uses up a cluster. Clients write throughout.
"""

from __future__ import annotations

import json
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from functools import partial
from typing import Any

import pytest

from rehearsal.cluster import Cluster, ClusterSpec
from rehearsal.scenarios.steps import TestRun, give_power_back
from rehearsal.waiting import wait_for
from tests.lab import labs
from tests.lab.judgement import assert_all_there, assert_one_writer
from tests.lab.upgrade.playbook import NEW, OLD, SPEC
from tests.runner.features import LOGS

pytestmark = pytest.mark.lab

WAIT_S = 400
PRIMACY_NODE = "/opt/failover-agent/current/venv/bin/primacy-node"
FOLDER = "/var/lib/failover-agent/upgrade"
POINTS = "/var/lib/die-at"  # one line for each kill point that is left; the last one applies
DROP_IN = r"""[Service]
EnvironmentFile={points}
ExecStopPost=+/bin/sh -c 'test $$EXIT_STATUS != KILL || sed -i \\$$d {points}; sync {points} /var/lib'
RestartPreventExitStatus={stays_dead}
"""
FAULTS = pytest.mark.parametrize("power", [False, True], ids=["agent", "power"])
BEFORE = [
    ("upgrade-ordered-before-lease",),
    ("upgrade-named-before-stop",),
    ("upgrade-shut-before-stop",),
    ("upgrade-stopped-before-run",),
    ("begun-before-pg-upgrade",),
    ("upgraded-before-bundle",),
    ("upgrade-run-before-note", "removed-before-enabled", "upgrade-undone-before-note"),
    ("upgrade-built-before-commit",),
]
AFTER = [
    ("upgrade-committed-before-switch", "upgrade-noted-before-switch", "switched-before-unit"),
    ("upgrade-started-before-release",),
    ("upgrade-released-before-claim",),
]


def shell(cluster: Cluster, node: str, script: str) -> str:
    return cluster.lab.execute(node, "sh", "-ec", script, timeout_s=WAIT_S).strip()


@contextmanager
def staged(spec: ClusterSpec, lab_name: str) -> Iterator[Cluster]:
    """A cluster on whose nodes the playbook has installed the new version and staged its files."""
    with labs.copy_of(spec, lab_name) as cluster:
        words = ("-e", f"postgresql_version={NEW}", "-e", "upgrade_check_only=true")
        cluster.play("upgrade_postgresql.yml", spec, print, LOGS / f"{lab_name}-staging.log", *words)
        yield cluster


@pytest.fixture(scope="class")
def cluster() -> Iterator[Cluster]:
    with labs.copy_of(SPEC, f"{labs.LAB}-undone", staged) as made:
        yield made


def prepare(cluster: Cluster) -> str:
    """Do what the playbook does before its order, without the backup. Returns the primary."""
    primary = str(cluster.wait_until_healthy(SPEC.nodes, WAIT_S)["holder"])
    shell(cluster, primary, f"{PRIMACY_NODE} upgrade prepare")
    for node in cluster.nodes():
        shell(cluster, node, f"cp {FOLDER}/plan.json {FOLDER}/prepared.json; sync -f {FOLDER}")
    return primary


def arm(cluster: Cluster, node: str, points: tuple[str, ...], power: bool) -> None:
    """Make successive runs of the agent die at `points`. With `power`, systemd does not restart it."""
    drop_in = DROP_IN.format(points=POINTS, stays_dead="SIGKILL" if power else "")
    lines = "".join(f"FAILOVER_AGENT_DIE_AT={point}\n" for point in reversed(points))
    folder = "/etc/systemd/system/failover-agent.service.d"
    script = f'mkdir -p {folder}; printf %s "$1" >{folder}/die.conf; printf %s "$2" >{POINTS}; sync -f /etc'
    script += "; systemctl daemon-reload; systemctl restart failover-agent"
    cluster.lab.execute(node, "sh", "-ec", script, "arm", drop_in, lines, timeout_s=WAIT_S)
    assert cluster.wait_until_healthy(SPEC.nodes, WAIT_S)["holder"] == node


def has_died(cluster: Cluster, node: str, points_left: int) -> bool:
    counted = cluster.lab.execute(node, "grep", "-c", "", POINTS, check=False).strip()  # empty during a boot
    return counted.isdecimal() and int(counted) <= points_left


def upgrade_with_deaths(run: TestRun, points: tuple[str, ...], power: bool) -> dict[str, Any]:
    """Order the upgrade on a standby. Returns what the command printed."""
    cluster = run.cluster
    victim = prepare(cluster)
    arm(cluster, victim, points, power)
    standby = min(cluster.nodes().keys() - {victim})
    order = ("failoverctl", "upgrade", "--yes", "--json")
    with ThreadPoolExecutor() as pool:
        ordered = pool.submit(cluster.lab.execute, standby, *order, timeout_s=2 * WAIT_S, check=False)
        for passed, point in enumerate(points, 1):
            wait_for(
                f"the death at {point}", partial(has_died, cluster, victim, len(points) - passed), WAIT_S
            )
            if power:
                cluster.lab.fault("crash", victim)
                wait_for("another primary", lambda: cluster.primary() != victim, WAIT_S)
                give_power_back(cluster.lab, victim)
        told = json.loads(ordered.result())
    # The command can end at the agent's death, and the standbys take a second to notice that death.
    wait_for(f"the restarted agent of {victim}", partial(cluster.status_of, victim), WAIT_S)
    return told


def serves_everything(run: TestRun, version: int) -> None:
    """Every node runs `version` and has every acknowledged row, without a clone."""
    cluster = run.cluster
    status = cluster.wait_until_healthy(SPEC.nodes, WAIT_S)
    since = time.time()
    wait_for("a write", lambda: run.recorder.acked_since(since), WAIT_S)
    assert_all_there(run.recorder)
    assert_one_writer(run.recorder)
    assert (status["paused"], status["lease"]["postgres_version"]) == (False, NEW if version == NEW else 0)
    for node in cluster.nodes():
        assert int(cluster.query(node, "show server_version_num")) // 10000 == version, node
        assert shell(cluster, node, "find /srv/postgresql -maxdepth 2 -name '*.kept-*'") == "", node


@FAULTS
@pytest.mark.parametrize("points", BEFORE, ids=lambda points: points[0])
class TestBeforeTheLeaseWrite:
    def test_the_old_version_serves_again(
        self, cluster: Cluster, points: tuple[str, ...], power: bool
    ) -> None:
        with labs.written_to(cluster, SPEC) as run:
            told = upgrade_with_deaths(run, points, power)

            assert told["error"] == ("PeerSilent" if points == BEFORE[0] else "UpgradeFailed"), told
            serves_everything(run, OLD)


@FAULTS
@pytest.mark.parametrize("points", AFTER, ids=lambda points: points[0])
def test_after_the_lease_write_the_new_version_serves(points: tuple[str, ...], power: bool) -> None:
    with labs.copy_of(SPEC, f"{labs.LAB}-upgraded", staged) as cluster, labs.written_to(cluster, SPEC) as run:
        began, told = time.time(), upgrade_with_deaths(run, points, power)

        assert (told.get("state"), told.get("to_version")) == ("done", NEW), told
        serves_everything(run, NEW)
        assert [node for node in cluster.nodes() if "name=clone" in cluster.journal(node, began)] == []
