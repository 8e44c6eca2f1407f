"""Half an hour of numbered rows, five lost primaries, an archive that was away: any second comes back.

On a lab of its own; it takes about an hour on two cores.
"""

from __future__ import annotations

import json
import random
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

from rehearsal.benchmarks.copies import Copy, said
from rehearsal.clients.history import Ack
from rehearsal.cluster import Cluster, ClusterSpec
from rehearsal.scenarios.faults import cut_off, postmaster_killed
from rehearsal.scenarios.steps import StepResult, TestRun, power_loss
from rehearsal.waiting import wait_for
from tests.lab.judgement import assert_safe
from tests.lab.labs import LAB, fresh_lab, written_to

pytestmark = [pytest.mark.long, pytest.mark.timeout(3 * 3600)]

SPEC = ClusterSpec(3, mode="quorum")
BACKED_UP = ("-e", "primacy_backup=true")
BACKUP_S = 600
WRITES_S = 1800
# How the primary is lost, and whether S3 is away meanwhile.
LOSSES: tuple[tuple[Callable[[TestRun], StepResult], bool], ...] = (
    (power_loss, False),
    (power_loss, True),
    (postmaster_killed, False),
    (cut_off, True),
    (power_loss, False),
)
AWAY_BEFORE_S = 60  # so that WAL waits when the primary is lost
RESTORES = 20


def test_a_restore_to_any_second_has_exactly_what_was_committed_by_then(tmp_path: Path) -> None:
    with fresh_lab(f"{LAB}-seconds") as lab:
        cluster = Cluster(lab)
        cluster.play("site.yml", SPEC, print, tmp_path / "site.log", *BACKED_UP)
        with written_to(cluster, SPEC) as run:
            began = time.time()
            back_up(cluster)
            first = time.time()
            for number, (lose, s3_is_away) in enumerate(LOSSES, start=1):
                write_until(run, began + number * WRITES_S / (len(LOSSES) + 1))
                lose_primary(run, lose, s3_is_away)
                if number == 3:
                    kill_a_backup(cluster)
            write_until(run, began + WRITES_S)
            acks = run.recorder.acks()
        primary = cluster.wait_until_healthy(SPEC.nodes)["holder"]
        cluster.as_superuser(primary, "pgbackrest", "--stanza=primacy", "check", timeout_s=BACKUP_S)
        told = failoverctl(cluster, "backup", "status")
        assert told["gaps"] == []

        moments = sorted(random.uniform(first, acks[-1].received) for _ in range(RESTORES))  # noqa: S311  # no secret
        standbys = [node for node in cluster.nodes() if node != primary]
        with ThreadPoolExecutor(len(standbys)) as people:
            where = [standbys[number % len(standbys)] for number in range(RESTORES)]
            found = list(people.map(lambda node, moment: restored(cluster, node, moment), where, moments))
        wrong = {
            said(moment): difference
            for moment, rows in zip(moments, found, strict=True)
            if (difference := differs(acks, rows, moment))
        }
        print(f"{len(acks)} rows were confirmed; the copies have {[len(rows) for rows in found]}")
        assert wrong == {}


def write_until(run: TestRun, moment: float) -> None:
    left = max(moment - time.time(), 0)
    wait_for(f"rows of {said(moment)}", lambda: run.recorder.acked_since(moment), left + 120)


def lose_primary(run: TestRun, lose: Callable[[TestRun], StepResult], s3_is_away: bool) -> None:
    if s3_is_away:
        run.cluster.lab.call("fault", "s3", "down")
        write_until(run, time.time() + AWAY_BEFORE_S)
    assert_safe(lose(run))
    run.cluster.lab.call("fault", "s3", "up")
    run.cluster.wait_until_healthy(SPEC.nodes)


def back_up(cluster: Cluster) -> None:
    cluster.lab.execute(cluster.primary(), "systemctl", "start", "failover-backup", timeout_s=BACKUP_S)
    assert failoverctl(cluster, "backup", "status")["last_backup"]["kind"] == "full"


def kill_a_backup(cluster: Cluster) -> None:
    """This one, or one that was due."""
    kill = ("pkill", "-KILL", "-e", "-f", "pgbackrest.* backup$")
    with ThreadPoolExecutor(1) as elsewhere:
        elsewhere.submit(failoverctl, cluster, "backup", "create")
        primary = cluster.primary()
        wait_for("a backup to kill", lambda: cluster.lab.execute(primary, *kill, check=False), BACKUP_S)


def failoverctl(cluster: Cluster, *words: str) -> dict[str, Any]:
    """What it tells programs on the primary, also where it refuses."""
    command = ("failoverctl", *words, "--json")
    told: dict[str, Any] = json.loads(
        cluster.lab.execute(cluster.primary(), *command, check=False, timeout_s=BACKUP_S)
    )
    return told


def restored(cluster: Cluster, node: str, moment: float) -> set[tuple[str, int]]:
    """The rows of a copy as it was then, made beside the data of a standby."""
    copy = Copy(cluster, node, moment)
    copy.restore()
    rows = copy.read_and_remove("app", "select via, id from rehearsal")
    return {(via, int(number)) for via, number in map(str.split, rows)}


def differs(acks: list[Ack], rows: set[tuple[str, int]], moment: float) -> str:
    """What a copy of `moment` lacks, and what it has of later; a row on its way then may be there or not."""
    by_then = {(ack.via, ack.id) for ack in acks if ack.received <= moment}
    later = {(ack.via, ack.id) for ack in acks if ack.sent > moment}
    missing, early = by_then - rows, rows & later
    return f"{len(missing)} missing, {len(early)} of later" if missing or early else ""
