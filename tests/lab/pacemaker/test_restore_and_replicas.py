"""Two nodes under Pacemaker, with backups and a read replica that Pacemaker does not know."""

from __future__ import annotations

import json
from collections.abc import Iterator
from functools import partial

import pytest

from rehearsal import replicas
from rehearsal.cluster import Cluster
from rehearsal.scenarios.steps import power_loss
from rehearsal.waiting import wait_for
from tests.lab import clusters
from tests.lab.backups import back_up_what_is_due
from tests.lab.judgement import assert_safe
from tests.lab.labs import LAB, copy_of, written_to
from tests.lab.restore.test_in_place import RESTORE_S, has_rows, restore, target_time, write

from .looks import shown, wait_until_agreed

pytestmark = pytest.mark.lab

SPEC = clusters.PACEMAKER_WITH_A_REPLICA


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with copy_of(SPEC, f"{LAB}-pcmk") as made:
        yield made


def problems(cluster, node):
    report = json.loads(cluster.lab.execute(node, "failoverctl", "doctor", "--json", check=False))
    return [(problem["error"], problem["object"]) for problem in report["problems"]]


def logs_in(cluster, password):
    login = ("psql", "service=writer", "-XAtwc", "select 1")
    given = ("env", f"PGPASSWORD={password}") if password else ()
    return cluster.lab.execute(cluster.app, *given, *login, check=False).strip() == "1"


def test_a_replica_starts_and_stops_and_pacemaker_never_hears_of_it(cluster):
    primary = wait_until_agreed(cluster)

    assert replicas.set_count(cluster, 1) == {"read1"}
    assert problems(cluster, "read1") == []
    assert "read1" not in shown(cluster, primary)

    replicas.set_count(cluster, 0)
    assert wait_until_agreed(cluster) == primary


def test_a_restore_in_place_keeps_the_primary_and_the_current_password_and_the_replica_follows(cluster):
    primary = wait_until_agreed(cluster)
    replicas.set_count(cluster, 1)
    back_up_what_is_due(cluster)
    verifier = cluster.query(primary, "select rolpassword from pg_authid where rolname = 'app'")
    cluster.change("create table if not exists history (what text); truncate history")
    write(cluster, "1 kept")
    cluster.change("alter role app password 'leaked'")
    assert ("PublishedLoginRefused", "role app") in problems(cluster, primary)
    target = target_time(cluster)
    cluster.change(f"alter role app password '{verifier}'")
    write(cluster, "2 thrown away")

    told = restore(cluster, "--to", target, "--yes")

    assert (logs_in(cluster, ""), logs_in(cluster, "leaked")) == (True, False)
    assert any("app (password)" in warning for warning in told["warnings"])
    for node in (*cluster.nodes(), "read1"):
        wait_for(f"the rows on {node}", partial(has_rows, cluster, node, ["1 kept"]), RESTORE_S)
    assert wait_until_agreed(cluster) == primary
    assert "Failed Resource Actions" not in shown(cluster, primary)
    status = cluster.lab.execute(primary, "failoverctl", "status", check=False)
    assert primary in status
    assert "needs a restart" not in status
    wait_for("the doctor to find nothing", lambda: not problems(cluster, primary), 120)


def test_pacemaker_then_replaces_a_lost_primary_and_the_replica_follows(cluster):
    old = wait_until_agreed(cluster)
    replicas.set_count(cluster, 1)

    with written_to(cluster, SPEC) as run:
        assert_safe(power_loss(run))

    assert wait_until_agreed(cluster) not in (old, "read1")
    cluster.change("create table if not exists history (what text); truncate history")
    write(cluster, "after the failover")
    wait_for("the row on the replica", partial(has_rows, cluster, "read1", ["after the failover"]), 180)
