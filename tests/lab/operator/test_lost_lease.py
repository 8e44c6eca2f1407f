"""The runbook's steps for a missing lease bring the cluster back with every commit."""

from __future__ import annotations

import json
import re

import pytest

from rehearsal.aws import client
from rehearsal.cluster import ROOT
from rehearsal.scenarios.steps import power_loss
from rehearsal.waiting import wait_for
from tests.lab.conftest import SPEC
from tests.lab.judgement import assert_all_there, assert_one_writer, assert_safe

pytestmark = [pytest.mark.lab, pytest.mark.changes_cluster]

RUNBOOK = (ROOT / "docs/how-to/runbook.md").read_text()
((TABLE, KEY),) = re.findall(r"aws dynamodb delete-item .* --table-name (\S+) --key '(.*)'", RUNBOOK)
SOON_S = 300


@pytest.mark.parametrize("lost", ["item", "table"])
def test_a_recreated_lease_loses_no_commit_and_the_cluster_fails_over_again(run, lost, tmp_path):
    cluster, dynamodb = run.cluster, client(run.cluster.lab, "dynamodb")
    cluster.switch_over(cluster.successor())  # the table also holds the history of promotions
    before, node = cluster.wait_until_healthy(SPEC.nodes), cluster.successor()
    if lost == "item":
        dynamodb.delete_item(TableName=TABLE, Key=json.loads(KEY.replace("NAME", before["cluster"])))
    else:
        dynamodb.update_table(TableName=TABLE, DeletionProtectionEnabled=False)
        dynamodb.delete_table(TableName=TABLE)
        cluster.play("provision.yml", SPEC, print, tmp_path / "provision.log")

    def has_stopped():
        members = (cluster.status_of(node) or {}).get("members", [])
        return members and all("data" in one and one["role"] != "primary" for one in members)

    wait_for("the primary to stop", has_stopped, SOON_S)

    cluster.lab.execute(node, "failoverctl", "recreate-lease", "--yes", timeout_s=SOON_S)
    cluster.wait_until_healthy(SPEC.nodes)
    cluster.order(node, "resume")

    after = cluster.wait_until_healthy(SPEC.nodes)
    assert (after["mode"], after["epoch"] > before["epoch"]) == (before["mode"], True)
    assert_safe(power_loss(run))
    assert_one_writer(run.recorder)
    assert_all_there(run.recorder)
