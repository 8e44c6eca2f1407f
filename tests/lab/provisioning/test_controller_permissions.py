"""Preflight asks for every right that a whole run of site.yml uses."""

from __future__ import annotations

import itertools
import json

import pytest

from ec2_lab.model import LabPaths
from primacy.controller.preflight import permissions
from rehearsal.cluster import Cluster

pytestmark = pytest.mark.lab

WISH = {"network": {"vpc_id": ""}, "kms_key": "create", "ssh_arguments": ""}
READS = ("Describe", "Get", "List", "Simulate")


def test_whatever_the_playbooks_change_preflight_has_asked_for(cluster: Cluster) -> None:
    history = LabPaths(cluster.lab.name).api_history
    calls = map(json.loads, history.read_text().splitlines())
    # The first lease ends the building; what tests do comes later.
    building = itertools.takewhile(lambda call: call["action"] != "PutItem", calls)
    changed = {call["action"] for call in building if not call["action"].startswith(READS)}

    assert "RunInstances" in changed
    asked = permissions.wanted(WISH, cluster=True, bucket=True, connect_endpoint=False)
    assert changed - {action.partition(":")[2] for action in asked} == set()
