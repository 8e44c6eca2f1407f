"""A node that missed a change of the cluster's own passwords: db1, the primary, or db2, which follows it."""

from __future__ import annotations

import os
import time
from collections.abc import Iterator, Mapping
from dataclasses import replace

import pytest

from failover_agent.adapters.linux.clock import SystemClock
from failover_agent.adapters.postgres import LocalPostgres
from failover_agent.adapters.postgres.access import passwords
from failover_agent.core.model import Unknown
from tests.contract.namespaces import entered
from tests.contract.postgres_nodes import Node, empty_nodes

pytestmark = pytest.mark.lab


class Pair:
    """Two nodes with separate password files. Their agents reach each other if `in_touch`."""

    def __init__(self, *nodes: Node) -> None:
        self.nodes = {node.name: node for node in nodes}
        self.in_touch = True
        for node in nodes:
            run = node.plan.run_dir
            node.plan = replace(
                node.plan, replication_secret=run / "replication", rewind_secret=run / "rewind"
            )
            node.postgres = LocalPostgres(node.plan, node.unit, SystemClock(), self._ask)
            self.install(node.name, "first", age_s=0)

    def _ask(self, name: str) -> Mapping[str, object] | Unknown:
        return passwords.for_peers(self.nodes[name].plan) if self.in_touch else Unknown("down")

    def install(self, name: str, password: str, age_s: float) -> None:
        plan = self.nodes[name].plan
        for path in (plan.replication_secret, plan.rewind_secret):
            path.write_text(f"{password}\n")
            os.utime(path, (time.time() - age_s,) * 2)

    def mend(self) -> tuple[str, ...]:
        return self.nodes["db1"].postgres.repair_roles()

    def standby_logs_in_with(self, password: str) -> None:
        db2 = self.nodes["db2"]
        with entered(db2.namespace):
            db2.postgres.verify_upstream("db1")
        assert db2.plan.passfile.read_text().count(f":{password}\n") == 2


@pytest.fixture(scope="module")
def started() -> Iterator[Pair]:
    with empty_nodes() as (db1, db2):
        pair = Pair(db1, db2)
        db1.postgres.init(lambda _line: None)
        db1.postgres.start_primary()
        yield pair


@pytest.fixture
def pair(started: Pair) -> Pair:
    started.in_touch = True
    for name in started.nodes:
        started.install(name, "old", age_s=1000)
    started.mend()
    return started


def test_a_primary_that_has_replayed_the_change_keeps_it_even_if_no_member_answers(pair: Pair) -> None:
    for name in pair.nodes:
        pair.install(name, "new", age_s=10)
    assert pair.mend()
    pair.install("db1", "old", age_s=1000)

    for pair.in_touch in (False, True):
        assert pair.mend() == ()
        pair.standby_logs_in_with("new")


def test_a_primary_that_never_saw_the_change_takes_it_from_its_standby(pair: Pair) -> None:
    pair.install("db2", "new", age_s=10)

    assert pair.mend()

    pair.standby_logs_in_with("new")


def test_a_standby_takes_the_change_from_the_primary_which_set_it_alone(pair: Pair) -> None:
    pair.install("db1", "new", age_s=10)
    pair.in_touch = False
    assert pair.mend()
    pair.in_touch = True

    pair.standby_logs_in_with("new")


def test_newer_passwords_from_the_dump_of_another_cluster_are_replaced(pair: Pair) -> None:
    pair.install("db1", "of another cluster", age_s=10)
    pair.mend()
    pair.install("db1", "old", age_s=1000)

    assert pair.mend()

    pair.standby_logs_in_with("old")
