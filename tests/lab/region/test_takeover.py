"""X2 and X3: a takeover never leaves two writers, reports its loss, and the old region follows again."""

import json
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from rehearsal.errors import BuildFailed
from rehearsal.pair import SETTLE_S, holder, name_of, partner, region
from rehearsal.waiting import wait_for

from .promises import NODES, assert_kept, assert_replicates, copied_at, failed_over

pytestmark = pytest.mark.lab

TAKE_OVER = ("takeover", "--accept-loss", "--yes")
CLIENTS = 1 + NODES  # in a region, each with at most one write whose answer may not arrive


def assert_reported_exactly(lost, old, primary, told):
    """The old primary diverged where the takeover said, and kept the rows that the clients miss."""
    if not lost:  # the archive had them all, so there may have been no rewind
        return
    newest = "cat $(ls -d $0/../diverged/*/diverged.json | tail -n 1)"
    kept = json.loads(old.lab.execute(primary, "sh", "-c", newest, old.query(primary, "show data_directory")))
    rows = sum(table["rows"] for table in kept["lost"]["tables"] if table["table"].endswith("rehearsal"))
    assert (kept["timeline"], kept["fork"]) == (told["loss"]["timeline"], told["loss"]["lsn"])
    assert lost <= rows <= lost + CLIENTS
    assert kept["lost"]["transactions"] >= rows


def cut_off(pair, writers, writing):
    """Cut the peering, and wait for a commit that the partner cannot have."""
    pair.fault("peering", "down")
    writers.wait_for_write(writing)


def test_without_the_flag_or_the_witness_a_takeover_changes_nothing(pair, writers):
    writing, standby = pair.wait_until_healthy(NODES)
    term = partner(writing)["term"]
    cut_off(pair, writers, writing)

    shown = region(standby, "takeover", check=False)
    pair.fault("witness", "down", "--from", standby.lab.region)
    with pytest.raises(BuildFailed, match="witness"):
        region(standby, *TAKE_OVER)

    beyond = f"select '{shown['loss']['lsn']}' - pg_last_wal_receive_lsn()"
    assert int(standby.query(holder(standby), beyond)) == shown["loss"]["archive"]["bytes"]
    writers.wait_for_write(writing)
    assert partner(writing)["term"] == partner(standby)["term"] == term
    assert writers.acks(standby) == []


@pytest.mark.parametrize("direction", ["there", "back"])
def test_a_lost_region_is_replaced_and_follows_without_a_full_copy(pair, writers, direction):
    old, new = pair.wait_until_healthy(NODES)
    primary, before = old.primary(), copied_at(old)
    cut_off(pair, writers, old)
    pair.fault("region", "down", old.lab.region)
    pair.fault("peering", "up")

    told = region(new, *TAKE_OVER)

    writers.wait_for_write(new)
    assert (told["changed"], told["writer"]) == (True, name_of(new))
    assert region(new, *TAKE_OVER)["changed"] is False
    returned_at = time.time()
    pair.fault("region", "up", old.lab.region)
    writers.start_in(old)
    pair.wait_until_healthy(NODES, new)
    assert_replicates(new, old)
    assert [ack for ack in writers.acks(old) if ack.sent > returned_at] == []
    assert_kept(writers, new, but_from=old)
    assert_reported_exactly(len(writers.lost(new)), old, primary, told)
    assert copied_at(old) == before


@pytest.mark.parametrize("hears_witness", [True, False], ids=["it reads the witness", "it reaches nothing"])
def test_a_writer_that_is_cut_off_but_alive_stops_before_the_new_one_begins(pair, writers, hears_witness):
    old, new = pair.wait_until_healthy(NODES)
    primary, before = old.primary(), copied_at(old)
    cut_off(pair, writers, old)
    if not hears_witness:
        pair.fault("witness", "down", "--from", old.lab.region)

    told = region(new, *TAKE_OVER)

    writers.wait_for_write(new, time.time() + 10)
    assert_kept(writers, new, but_from=old)
    pair.fault("peering", "up")
    pair.fault("witness", "up")
    pair.wait_until_healthy(NODES, new)
    assert_replicates(new, old)
    assert_kept(writers, new, but_from=old)
    assert_reported_exactly(len(writers.lost(new)), old, primary, told)
    assert copied_at(old) == before


@pytest.mark.parametrize("side", ["old", "new"])
def test_a_local_failover_during_a_takeover_leaves_one_writer(pair, writers, side):
    old, new = pair.wait_until_healthy(NODES)
    before = copied_at(old)
    cut_off(pair, writers, old)
    command = ("failoverctl", "region", *TAKE_OVER)
    (other,) = new.nodes().keys() - {holder(new)}

    with ThreadPoolExecutor() as pool:
        pool.submit(new.lab.execute, other, *command, check=False, timeout_s=SETTLE_S)
        if side == "old":  # its last permission still lets it fail over
            pair.fault("witness", "down", "--from", old.lab.region)
        else:
            wait_for("the takeover to begin", lambda: partner(new).get("state") == "taking over", SETTLE_S)
        with failed_over(old if side == "old" else new):
            writers.wait_for_write(new)

    pair.fault("peering", "up")
    pair.fault("witness", "up")
    pair.wait_until_healthy(NODES, new)
    assert_replicates(new, old)
    assert_kept(writers, new, but_from=old)
    assert copied_at(old) == before
