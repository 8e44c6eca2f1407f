"""A cluster full of what ordinary databases hold comes through ten failovers as it was."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

import pytest

from rehearsal.cluster import Cluster, ClusterSpec
from rehearsal.scenarios.faults import cut_off, postmaster_killed
from rehearsal.scenarios.steps import StepResult, TestRun, power_loss, switchover
from rehearsal.waiting import wait_for
from tests.lab.judgement import assert_safe
from tests.lab.labs import fresh_lab, written_to
from tests.support.copying import lose_data

from .dump import Dump, differences, dump

pytestmark = pytest.mark.long

LAB = "databases"
SPEC = ClusterSpec(nodes=3, settings={"max_prepared_transactions": "10"})  # so the mode is quorum
HERE = Path(__file__).parent
SHOP, WAREHOUSE = "My Shop 50% off", "warehouse"
SOON_S = 300.0
PREPARE = "begin; insert into public.promised values ({0}); prepare transaction 'step {0}'"
WRITE, TAKE_AWAY = "insert into public.words values ('{}')", "delete from public.words where word = '{}'"
COUNT = "select count(*) from public.words where word = '{}'"
FOLDER = ("install", "-d", "-o", "postgres", "-g", "postgres", "-m", "0700", "/srv/postgresql/fast")


def switched(run: TestRun) -> StepResult:
    return switchover(run, to=run.cluster.successor())


FAILOVERS = [
    power_loss, switched, cut_off, switched, postmaster_killed,
    cut_off, power_loss, switched, switched, power_loss,
]  # fmt: skip
COPIED_BEFORE = {4, 8}  # a standby that has lost its data, tablespaces included


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """Full, with its subscriber up to date."""
    with fresh_lab(LAB) as lab:
        cluster = Cluster(lab)
        cluster.play("site.yml", SPEC, print, tmp_path_factory.mktemp("site") / "site.log")
        cluster.wait_until_healthy(SPEC.nodes)
        for node in cluster.nodes():
            lab.execute(node, *FOLDER)
        fill(cluster)
        yield cluster


def fill(cluster: Cluster) -> None:
    primary = cluster.primary()
    for name in ("full.sql", "subscribe.sql"):
        words = ("sh", "-c", 'printf %s "$1" | psql -h /run/postgresql -Xq', "sh", (HERE / name).read_text())
        cluster.as_superuser(primary, *words, timeout_s=120)
    wait_for("the subscriber's first copy", partial(is_level, cluster), SOON_S)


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
    shop = partial(ask, cluster, SHOP)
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
    programs = ask(cluster, "postgres", "select setting from pg_config where name = 'BINDIR'")
    words = (
        f"{programs}/pg_amcheck",
        "-h",
        "/run/postgresql",
        "--heapallindexed",
        "--database",
        SHOP,
        "--database",
        WAREHOUSE,
    )

    assert cluster.as_superuser(cluster.primary(), *words, timeout_s=300).strip() == ""


def assert_the_subscriber_goes_on(cluster: Cluster, word: str) -> None:
    """What is written and taken away in the one database is so in the other."""
    ask(cluster, SHOP, WRITE.format(word))
    there = COUNT.format(word)
    wait_for("the row at the subscriber", lambda: ask(cluster, WAREHOUSE, there) == "1", SOON_S)
    ask(cluster, SHOP, TAKE_AWAY.format(word))
    wait_for("its end there", lambda: ask(cluster, WAREHOUSE, there) == "0", SOON_S)


def ask(cluster: Cluster, database: str, statement: str) -> str:
    return cluster.ask(cluster.primary(), statement, database)


def is_level(cluster: Cluster) -> bool:
    """Both tables are copied and followed."""
    return ask(cluster, WAREHOUSE, "select string_agg(srsubstate, '') from pg_subscription_rel") == "rr"


def wait_until_none_is_at_risk(cluster: Cluster) -> None:
    """Until every standby has the subscriber's slot: a failover before that rightly ends the subscription."""
    wait_for("the slot on every standby", partial(_none_is_at_risk, cluster), SOON_S, every_s=2)


def _none_is_at_risk(cluster: Cluster) -> bool:
    primary = cluster.primary()
    ask(
        cluster, WAREHOUSE, "select pg_log_standby_snapshot()"
    )  # a slot moves on from one of these to the next
    status = cluster.status_of(primary)
    standbys = [m for m in status["members"] if m["name"] != primary] if status else []
    return len(standbys) == SPEC.nodes - 1 and all(m["lost_logical_slots"] == [] for m in standbys)
