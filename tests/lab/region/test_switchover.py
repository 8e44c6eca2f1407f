"""`failoverctl region switchover` loses nothing and rewinds nothing, also if a node fails meanwhile."""

import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from rehearsal.errors import BuildFailed
from rehearsal.pair import SETTLE_S, holder, name_of, partner, region
from rehearsal.scenarios.steps import give_power_back
from rehearsal.waiting import wait_for
from tests.lab.backups import back_up_what_is_due

from .promises import NODES, assert_kept, assert_replicates, copied_at, rewound_since

pytestmark = pytest.mark.lab


def test_five_switchovers_under_writes_lose_and_rewind_nothing(pair, writers):
    began, before = time.time(), [copied_at(cluster) for cluster in pair.both]
    writing, standby = pair.wait_until_healthy(NODES)

    for _ in range(5):
        term = partner(writing)["term"]
        pair.switch_over(standby)
        first = writers.wait_for_write(standby)
        writing, standby = pair.wait_until_healthy(NODES, standby)

        assert partner(writing)["term"] == partner(standby)["term"] == term + 1
        assert first.timeline % 2 == (term + 1) % 2, "X4"
        assert_kept(writers, writing)

    assert_replicates(writing, standby)
    assert [rewound_since(cluster, began) for cluster in pair.both] == [[], []]
    assert [copied_at(cluster) for cluster in pair.both] == before


def test_the_second_region_takes_backups_once_it_writes(pair, writers):
    pair.switch_over(pair.second)
    writers.wait_for_write(pair.second)
    pair.wait_until_healthy(NODES, pair.second)

    assert wait_for("a backup", lambda: back_up_what_is_due(pair.second), SETTLE_S, every_s=5)


def test_a_switchover_to_an_unreachable_partner_is_refused_and_changes_nothing(pair, writers):
    writing, standby = pair.wait_until_healthy(NODES)
    term = partner(writing)["term"]
    pair.fault("peering", "down")

    with pytest.raises(BuildFailed):
        region(writing, "switchover", "--to", name_of(standby), "--yes")

    writers.wait_for_write(writing)
    assert partner(writing)["term"] == term
    assert_kept(writers, writing)


@pytest.mark.parametrize("victim", ["primary", "standby leader"])
def test_a_power_loss_during_a_switchover_leaves_one_writer(pair, writers, victim):
    writing, standby = pair.wait_until_healthy(NODES)
    hit, primary = writing if victim == "primary" else standby, writing.primary()
    node = holder(hit)
    words = ("failoverctl", "region", "switchover", "--to", name_of(standby), "--yes")

    with ThreadPoolExecutor() as pool:
        pool.submit(writing.lab.execute, writing.successor(), *words, check=False, timeout_s=SETTLE_S)
        wait_for(
            "the primary to stop",
            lambda: writing.try_query(primary, "select 1") is None,
            SETTLE_S,
            every_s=0.02,
        )
        hit.lab.fault("crash", node)
        now = time.time()
        wait_for("a write in either region", lambda: writers.acks()[-1].sent > now, SETTLE_S)
    give_power_back(hit.lab, node)

    writing, standby = pair.wait_until_healthy(NODES)
    assert_replicates(writing, standby)
    assert_kept(writers, writing)
