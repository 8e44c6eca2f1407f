"""A pair gets a new authority, a restore in place and a major upgrade, each by one command.

The tests build on each other.
"""

import shutil
import subprocess
import tempfile
import time
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

import pytest

from rehearsal.clients.writer import TABLE
from rehearsal.cluster import ROOT
from rehearsal.errors import BuildFailed
from rehearsal.pair import SETTLE_S, Pair, holder, partner, region
from rehearsal.settings_file import write_settings
from rehearsal.waiting import wait_for
from tests.lab import clusters
from tests.lab.backups import BACKUP_S, back_up_what_is_due
from tests.lab.labs import LAB, built, fresh_lab, removed_afterwards
from tests.lab.operator.command import PRIMACY, environment, primacy
from tests.runner.features import LOGS

from .promises import assert_replicates, copied_at, rewound_since

pytestmark = [pytest.mark.lab, pytest.mark.timeout(3600)]

SPEC = clusters.UPGRADABLE_PAIR
MARKS = "select string_agg(name, ' ' order by name) from marks"
NODES = SPEC.nodes
COMMAND_S = 3000


def with_inventories(pair, place):
    """Return the pair with an inventory for each cluster that has all its settings."""
    made = []
    for cluster in pair.both:
        inventory = shutil.copytree(ROOT / cluster.inventory, place / cluster.lab.region)
        settings = pair.spec_of(cluster, SPEC).inventory_variables()
        del settings["primacy_partner"]["secrets_dir"]
        settings["primacy_secrets_dir"] = str(cluster.lab.secrets)
        write_settings(inventory / "group_vars/all/own.yml", settings)
        made.append(replace(cluster, inventory=str(inventory)))
    return Pair(*made)


@contextmanager
def both_from_nothing(spec, lab_name):
    with fresh_lab(lab_name, spec.image_postgres, spec.pgdg), tempfile.TemporaryDirectory() as place:
        pair = with_inventories(Pair.in_lab(lab_name), Path(place))
        for number, cluster in enumerate(pair.both * 2):
            cluster.play("site.yml", replace(spec, variables={}), print, LOGS / f"{lab_name}-{number}.log")
        write(pair.first, TABLE)
        back_up_what_is_due(pair.first)
        yield pair.first


@pytest.fixture(scope="module")
def copy(tmp_path_factory):
    name = built(SPEC, build=both_from_nothing)
    with removed_afterwards(LAB) as lab:
        lab.call("up", "--from", name, timeout_s=600)
        yield with_inventories(Pair.in_lab(LAB), tmp_path_factory.mktemp("inventories"))


def both(pair, *words):
    return primacy(pair.first, *words, "--partner", pair.second.inventory, timeout_s=COMMAND_S)


def interrupt(pair, words, at):
    """Run the command for both clusters, and press Ctrl-C when it has printed all of `at`, in that order."""
    argv, left = [PRIMACY, *words, "--partner", pair.second.inventory], list(at)
    options = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True, "process_group": 0}
    with subprocess.Popen(argv, env=environment(pair.first), **options) as command:
        for line in command.stdout:
            print(line, end="")
            if left and left[0] in line and left.pop(0) and not left:
                subprocess.run(["kill", "-INT", "--", f"-{command.pid}"], check=True)
    assert (left, command.returncode != 0) == ([], True)


def write(cluster, statement):
    cluster.lab.execute(cluster.app, "psql", "service=writer", "-Xqc", statement)


def marks(cluster):
    return cluster.query(holder(cluster), MARKS, "app")


def marks_so_far(cluster):
    """For polls: the server may be restarting, and the table may not have arrived."""
    return cluster.try_query(holder(cluster), MARKS, "app") or ""


def switch_and_back_up(pair):
    """The standby cluster can write, and has a backup of its own version."""
    _, standby = pair.wait_until_healthy(NODES)
    pair.switch_over(standby)
    writing, standby = pair.wait_until_healthy(NODES, standby)
    assert_replicates(writing, standby)
    back_up_what_is_due(writing)
    writing.lab.execute(writing.primary(), "failoverctl", "backup", "create", "--hurry", timeout_s=BACKUP_S)


def test_both_clusters_get_one_new_authority_although_the_command_is_interrupted(copy):
    writing, standby = copy.wait_until_healthy(NODES)
    old, term = (writing.lab.secrets / "ca.crt").read_text(), partner(writing)["term"]

    interrupt(copy, ["rotate", "authority", "--yes"], at=["PLAY RECAP", "PLAY [Issue the node certificates"])
    copy.wait_until_healthy(NODES, writing)
    both(copy, "rotate", "authority", "--yes")

    read = ("cat", "/etc/failover-monitor/ca.crt")
    (trusted,) = {one.lab.execute(node, *read).strip() for one in copy.both for node in one.nodes()}
    assert (trusted.count("BEGIN"), trusted in old, partner(writing)["term"]) == (1, False, term)
    writing.change("select pg_terminate_backend(pid) from pg_stat_replication")
    copy.wait_until_healthy(NODES, writing)
    assert_replicates(writing, standby)


def test_the_standby_cluster_follows_a_restore_in_place_without_a_new_copy(copy):
    writing, standby = copy.wait_until_healthy(NODES)
    write(writing, "drop table if exists marks; create table marks as select 'before' as name")
    writing.change("select pg_create_restore_point('good')")
    write(writing, "insert into marks values ('mistake')")
    wait_for("the mistake to arrive", lambda: marks_so_far(standby) == "before mistake", SETTLE_S)
    restore, since = ("failoverctl", "restore", "--to-name", "good", "--yes"), time.time()
    copied = copied_at(standby)

    with pytest.raises(BuildFailed, match="-i PARTNER_INVENTORY restore --in-place"):
        standby.lab.execute(holder(standby), *restore)
    writing.lab.execute(writing.primary(), *restore, timeout_s=BACKUP_S)

    wait_for("the standby cluster to follow", lambda: marks_so_far(standby) == "before", SETTLE_S)
    copy.wait_until_healthy(NODES, writing)
    assert (marks(writing), copied_at(standby)) == ("before", copied)
    assert rewound_since(standby, since) == list(standby.nodes())
    assert_replicates(writing, standby)
    switch_and_back_up(copy)


def test_a_major_upgrade_continues_after_an_interruption_and_keeps_the_old_copy(copy):
    writing, standby = copy.wait_until_healthy(NODES)
    upgrade = ["upgrade", "-e", "postgresql_version=18"]
    instances, before = standby.lab.hosts(), marks(writing)
    assert "minutes" in both(copy, *upgrade).stdout

    interrupt(copy, [*upgrade, "--yes"], at=["Make the lease name the writer's data"])
    assert partner(writing)["state"] == "detached"
    write(writing, "insert into marks values ('meanwhile')")
    both(copy, *upgrade, "--yes")

    copy.wait_until_healthy(NODES, writing)
    assert {one.query(holder(one), "show server_version_num")[:2] for one in copy.both} == {"18"}
    assert (marks(standby), standby.lab.hosts()) == (f"{before} meanwhile", instances)
    kept = "cat /srv/postgresql/17/main.abandoned-upgrade-*/PG_VERSION"
    assert standby.lab.execute(holder(standby), "sh", "-c", kept).split() == ["17"]
    switch_and_back_up(copy)


def test_a_takeover_during_a_restore_leaves_one_writer_with_the_old_data(copy):
    writing, standby = copy.wait_until_healthy(NODES)
    writing.change("select pg_create_restore_point('unwanted')")
    write(writing, "insert into marks values ('wanted')")
    wait_for("the row to arrive", lambda: "wanted" in marks_so_far(standby), SETTLE_S)
    node, version = writing.primary(), writing.query(writing.primary(), "show server_version_num")
    restore = ("failoverctl", "restore", "--to-name", "unwanted", "--yes")
    writing.lab.execute(node, "systemd-run", "--collect", *restore)

    def has_begun():
        return ((writing.status() or {}).get("restore") or {}).get("step") in ("files", "replay")

    wait_for("the restore to begin", has_begun, SETTLE_S, every_s=0.2)
    region(standby, "takeover", "--accept-loss", "--yes")

    copy.wait_until_healthy(NODES, standby)
    assert ["wanted" in marks(one) for one in copy.both] == [True, True]
    assert writing.query(node, "show server_version_num") == version
    writing.order(node, "resume")
    copy.switch_over(writing)
    assert_replicates(*copy.wait_until_healthy(NODES, writing))
