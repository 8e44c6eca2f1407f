"""A node leaves a running cluster."""

from dataclasses import replace

import pytest

from tests.lab.conftest import SPEC

pytestmark = [pytest.mark.lab, pytest.mark.changes_cluster]


def test_a_primary_that_is_surplus_hands_over_and_leaves_with_its_rows_kept(cluster, tmp_path):
    cluster.switch_over("db3")
    cluster.wait_until_healthy(SPEC.nodes)
    cluster.change("create table kept as select 'written on db3' as what")

    cluster.play("shrink.yml", replace(SPEC, nodes=2), print, tmp_path / "log", "-e", "shrink_confirm=db3")

    status = cluster.wait_until_healthy(2)
    assert sorted(member["name"] for member in status["members"]) == sorted(cluster.nodes()) == ["db1", "db2"]
    assert cluster.query(status["holder"], "select what from kept") == "written on db3"
