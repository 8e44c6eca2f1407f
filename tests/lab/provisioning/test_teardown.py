"""The end of a cluster."""

from __future__ import annotations

from pathlib import Path

import pytest

from rehearsal.cluster import Cluster, ClusterSpec
from rehearsal.errors import BuildFailed
from tests.lab.conftest import SPEC

pytestmark = [pytest.mark.lab, pytest.mark.changes_cluster]


def test_a_teardown_asks_first_and_leaves_nothing_but_the_data_volumes(
    cluster: Cluster, tmp_path: Path
) -> None:
    assert_torn_down(cluster, SPEC, tmp_path)


def assert_torn_down(cluster: Cluster, spec: ClusterSpec, tmp_path: Path) -> None:
    nodes = set(cluster.nodes())
    with pytest.raises(BuildFailed):
        cluster.play("teardown.yml", spec, print, tmp_path / "refused.log")
    assert set(cluster.nodes()) == nodes

    cluster.play("teardown.yml", spec, print, tmp_path / "teardown.log", "-e", "teardown_confirm=primacy")
    again = cluster.play(
        "teardown.yml", spec, print, tmp_path / "again.log", "-e", "teardown_confirm=primacy"
    )

    assert again["changed"] == 0
    assert [host for host in cluster.lab.hosts() if host["state"] == "running"] == []
    assert "vol-" in (tmp_path / "again.log").read_text(), "the volumes that stay are named"
