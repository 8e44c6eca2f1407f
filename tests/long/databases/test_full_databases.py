"""A cluster full of what ordinary databases hold comes through ten failovers as it was."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial

import pytest

from rehearsal.cluster import Cluster, ClusterSpec
from rehearsal.scenarios.faults import cut_off, postmaster_killed
from rehearsal.scenarios.steps import StepResult, TestRun, power_loss, switchover
from tests.lab.judgement import assert_safe
from tests.lab.labs import LAB, fresh_lab, written_to
from tests.support.copying import lose_data

from .contents import (
    SHOP,
    amcheck,
    assert_the_subscriber_goes_on,
    fill,
    query,
    subscribe,
    wait_until_none_is_at_risk,
)
from .dump import Dump, differences, dump

pytestmark = pytest.mark.long

SPEC = ClusterSpec(nodes=3, settings={"max_prepared_transactions": "10"})
PREPARE = "begin; insert into public.promised values ({0}); prepare transaction 'step {0}'"


def switched(run: TestRun) -> StepResult:
    """Unlogged rows would need consent. The first failover has taken them, unless this step runs alone."""
    query(run.cluster, SHOP, "truncate public.sessions")
    return switchover(run, to=run.cluster.successor())


FAILOVERS = [
    power_loss, switched, cut_off, switched, postmaster_killed,
    cut_off, power_loss, switched, switched, power_loss,
]  # fmt: skip
COPIED_BEFORE = {4, 8}  # a standby that has lost its data, tablespaces included


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """Full, with its subscriber up to date."""
    with fresh_lab(f"{LAB}-databases") as lab:
        cluster = Cluster(lab)
        cluster.play("site.yml", SPEC, print, tmp_path_factory.mktemp("site") / "site.log")
        cluster.wait_until_healthy(SPEC.nodes)
        fill(cluster)
        subscribe(cluster)
        yield cluster


@pytest.fixture(scope="module")
def before(cluster: Cluster) -> Dump:
    return dump(cluster, cluster.primary())


@pytest.fixture
def run(cluster: Cluster) -> Iterator[TestRun]:
    with written_to(cluster, SPEC) as run:
        yield run


@pytest.mark.parametrize(("number", "failover"), list(enumerate(FAILOVERS, start=1)))
def test_all_data_and_definitions_are_there_after_a_failover(
    run: TestRun, before: Dump, number: int, failover: Callable[[TestRun], StepResult]
) -> None:
    cluster = run.cluster
    if number in COPIED_BEFORE:
        lose_data(cluster, cluster.successor())
        cluster.wait_until_healthy(SPEC.nodes)
    wait_until_none_is_at_risk(cluster)
    shop = partial(query, cluster, SHOP)
    shop(PREPARE.format(number))

    assert_safe(failover(run))

    cluster.wait_until_healthy(SPEC.nodes)
    assert shop("select gid from pg_prepared_xacts") == f"step {number}"
    shop(f"commit prepared 'step {number}'")
    assert shop("delete from public.promised returning step") == str(number)
    assert shop("select count(*) from public.sessions") == "0", "unlogged tables are there, and empty"
    assert_the_subscriber_goes_on(cluster, f"after step {number}")
    assert differences(before, dump(cluster, cluster.primary())) == []


def test_every_index_finds_every_row(cluster: Cluster, before: Dump) -> None:
    """On the primary that all those failovers have made."""
    assert amcheck(cluster, cluster.primary()) == ""
