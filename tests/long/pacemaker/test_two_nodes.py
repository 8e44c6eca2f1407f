"""Two nodes and a third vote: quorum alone does not say who has the data (D4)."""

from __future__ import annotations

import time
from pathlib import Path

import pytest

from rehearsal.aws import client
from rehearsal.cluster import Cluster, ClusterSpec
from rehearsal.lab import Lab
from rehearsal.waiting import wait_for
from tests.lab.fences import state
from tests.lab.judgement import assert_all_there, assert_one_writer
from tests.lab.labs import LAB, fresh_lab, written_to
from tests.lab.pacemaker.looks import SOON_S, serving, shown, wait_until_agreed, why_no_primary

pytestmark = pytest.mark.long

SPEC = ClusterSpec(2, "pacemaker", "async", "patient")  # in the other modes, seals decide instead of D4
ALONE_S = 10.0


def test_a_standby_that_was_away_and_boots_alone_waits_and_says_for_whom(tmp_path: Path) -> None:
    with fresh_lab(f"{LAB}-third-vote") as lab:
        cluster = Cluster(lab)
        cluster.play("site.yml", SPEC, print, tmp_path / "site.log")
        primary, standby = wait_until_agreed(cluster), cluster.successor()
        with written_to(cluster, SPEC) as run:
            switch_off(lab, standby)
            later = time.time() + ALONE_S
            wait_for("rows that it lacks", lambda: run.recorder.acked_since(later), SOON_S)
            switch_off(lab, primary)

            client(lab).start_instances(InstanceIds=[lab.instance_id(standby)])

            def could_be_promoted() -> bool:
                said = shown(cluster, standby, check=False)
                return "with quorum" in said and f"OFFLINE: [ {primary} ]" in said

            wait_for("quorum by the third vote", could_be_promoted, SOON_S, every_s=1)
            assert primary in why_no_primary(cluster, standby)
            assert serving(cluster) == []

            client(lab).start_instances(InstanceIds=[lab.instance_id(primary)])
            wait_until_agreed(cluster)
            assert_all_there(run.recorder)
            assert_one_writer(run.recorder)


def switch_off(lab: Lab, node: str) -> None:
    """Without a shutdown, and by a person: a machine that agents fenced is started again at once."""
    client(lab).stop_instances(InstanceIds=[lab.instance_id(node)], Force=True)
    wait_for(f"{node} to be stopped", lambda: state(lab, node) == "stopped", SOON_S)
