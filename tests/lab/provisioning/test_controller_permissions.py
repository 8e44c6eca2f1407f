"""Preflight asks for every right that a whole run of site.yml uses."""

from __future__ import annotations

import itertools
import json
import re

import pytest

from ec2_lab.model import LabPaths
from rehearsal.cluster import ROOT, Cluster

pytestmark = pytest.mark.lab

ASKED_FOR = ROOT / "src/primacy/preflight/caller.py"
READS = ("Describe", "Get", "List", "Simulate")


@pytest.mark.smoke
def test_whatever_the_playbooks_change_preflight_has_asked_for(cluster: Cluster) -> None:
    history = LabPaths(cluster.lab.name).api_history
    calls = map(json.loads, history.read_text().splitlines())
    # The first lease ends the building; what tests do comes later.
    building = itertools.takewhile(lambda call: call["action"] != "PutItem", calls)
    changed = {call["action"] for call in building if not call["action"].startswith(READS)}

    assert "RunInstances" in changed
    assert changed - set(re.findall(r'"([A-Z]\w+)"', ASKED_FOR.read_text())) == set()
