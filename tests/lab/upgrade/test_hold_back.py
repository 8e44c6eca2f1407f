"""A standby is held back and returned to; then it is held back in a second upgrade, and joins."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from rehearsal.cluster import Cluster
from rehearsal.waiting import wait_for
from tests.lab.labs import copy_of

from .playbook import NEW, OLD, SPEC, UPGRADE, Controller, everywhere, paths, versions

pytestmark = [pytest.mark.lab, pytest.mark.timeout(3600)]


@pytest.fixture(scope="module")
def controller(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Controller]:
    with copy_of(SPEC) as cluster:
        yield Controller(cluster, SPEC, tmp_path_factory.mktemp("hold-back") / "playbook.log")


def upgraded_without_a_standby(controller: Controller) -> str:
    """Upgrade between two commits, and return the standby that was held back."""
    cluster = controller.cluster
    cluster.wait_until_healthy(3)
    held = cluster.successor()
    cluster.change("drop table if exists kept; create table kept as select 'before' as what")
    controller.play(UPGRADE, NEW, upgrade_hold_back=held)
    cluster.change("insert into kept values ('after')")
    assert versions(cluster) == everywhere(cluster, NEW) | {held: 0}
    return held


def assert_rows(cluster: Cluster, wanted: str) -> None:
    rows = "select string_agg(what, ' ' order by what desc) from kept"
    wait_for(
        f"'{wanted}' on every node",
        lambda: {cluster.try_query(n, rows) for n in cluster.nodes()} == {wanted},
        60,
    )


def test_going_back_returns_to_the_last_commit_before_the_upgrade(controller: Controller) -> None:
    cluster, held = controller.cluster, upgraded_without_a_standby(controller)
    assert controller.refusals(UPGRADE, OLD) == {"DowngradeRefused"}
    cluster.change("create role since_the_upgrade login password 'current'")

    controller.killed_at("start the nodes with the old version", OLD, upgrade_go_back="primacy")
    controller.play(UPGRADE, OLD, upgrade_go_back="primacy")

    assert (cluster.primary(), versions(cluster)) == (held, everywhere(cluster, OLD))
    assert_rows(cluster, "before")
    assert cluster.query(held, "select rolcanlogin from pg_roles where rolname = 'since_the_upgrade'") == "t"
    for node in cluster.nodes().keys() - {held}:
        assert len(paths(cluster, node, f"/srv/postgresql/{NEW}/main.abandoned-*/global/pg_control")) == 1


def test_the_standby_joins_with_the_later_commits(controller: Controller) -> None:
    cluster, held = controller.cluster, upgraded_without_a_standby(controller)

    controller.play(UPGRADE, NEW, upgrade_join=held)

    assert versions(cluster) == everywhere(cluster, NEW)
    assert_rows(cluster, "before after")
