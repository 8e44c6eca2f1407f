"""What the status's readers, the doctor, the history and prewarming make of a pair of real agents."""

from __future__ import annotations

import io
import time
from contextlib import closing

import psycopg
import pytest
from rich.console import Console

from failover_agent import config
from failover_agent.adapters.linux.clock import SystemClock
from failover_agent.plans import postgres_plan
from primacy.node.ctl import doctor, table
from primacy.node.ctl.doctor.checks import examine, problems
from primacy.node.monitor import pair
from primacy.node.monitor.alerts.conditions import Seen
from primacy.node.monitor.alerts.database import Database
from primacy.node.monitor.alerts.table import ALERTS
from primacy.node.monitor.history.changes import read_changes
from primacy.node.monitor.history.store import Recorder
from primacy.node.monitor.history.text import as_text
from primacy.node.prewarm import main as prewarm
from primacy_base.common.threads import Threads
from primacy_base.hosts import healthy
from tests.contract.doctor.test_doctor_end_to_end import NOT_HERE
from tests.contract.failover.test_agents import World, world
from tests.contract.namespaces import entered
from tests.contract.postgres_nodes import USER, until
from tests.support.memory import MemoryLeaseStore

from .test_pair_of_agents import CUT, attach, nft_in_west, order, streams

__all__ = ["world"]
pytestmark = [pytest.mark.lab, pytest.mark.slow]

EAST, WEST = "db1", "db2"  # the hosts


def findings(world: World, host: str) -> set[str]:
    """Return the alerts whose conditions hold on the agent's status, but those of this machine's disk."""
    status = world.status(host)
    seen = Seen(time.time(), "db1", status, status, {"db1": True}, partner=pair.with_lag(status, {}))
    found = {name for name, alert in ALERTS.items() if any(f.detail for f in alert.check(seen, {}) or ())}
    return found - {"node-alarm", "certificate-expiring"}


def lag_s(world: World, host: str) -> object:
    plan = world.nodes[host].plan
    database = Database(lambda: psycopg.connect(host=str(plan.socket_dir), port=plan.port, user=USER), {})
    with closing(database.session):
        database.read()
    return pair.with_lag(world.status(host), {"db1": database.facts()})["lag_s"]


def diagnosed(world: World, host: str, **postgres: object) -> set[str]:
    node, settings = world.nodes[host], config.load(world.configs[host])
    settings = settings.model_copy(update={"postgres": settings.postgres.model_copy(update=postgres)})
    with entered(node.namespace):
        results = examine(doctor.checks(settings, node.unit), Threads(), SystemClock(), deadline_s=60)
    print(host, *problems(results), sep="\n")
    found = {type(error).__name__ for error in problems(results)}
    return found - NOT_HERE - {"SourceDestCheckOn"}


def history(world: World, host: str):
    store = MemoryLeaseStore()
    recorder = Recorder("db1", world.place / f"{host}-history.json", lambda: store)
    for number, line in enumerate((world.place / f"{host}.log").read_text().splitlines()):
        recorder.read(time.time() + number, line)
    recorder.store()
    print(as_text(changes := read_changes(store)))
    return [(c["kind"], c.get("standby_leader"), c["lost"]["state"]) for c in reversed(changes)]


def test_both_clusters_are_healthy_before_and_after_a_switchover_which_their_histories_tell(world: World):
    attach(world)
    for writer in (EAST, WEST):
        order(world, EAST, "switchover", to={EAST: "east", WEST: "west"}[writer])
        until(lambda: streams(world, writer))  # noqa: B023
        for host in (EAST, WEST):
            until(lambda: not list(healthy.problems(world.status(host), None, routed=True)))  # noqa: B023
            until(lambda: findings(world, host) == set() == diagnosed(world, host))  # noqa: B023
            until(lambda: lag_s(world, host) == 0)  # noqa: B023
            table.show(world.status(host), Console(file=(text := io.StringIO()), width=200))
            print(text.getvalue())
            assert ("standby leader" in text.getvalue()) == (host != writer)

    assert history(world, EAST) == [("created", None, "nothing"), ("region-change", True, "nothing")]
    assert history(world, WEST) == [("created", True, "nothing"), ("region-change", False, "nothing")]


def test_a_writer_that_returns_after_a_takeover_counts_its_loss_and_never_says_nothing(world: World):
    attach(world)
    nft_in_west(world, CUT)
    until(lambda: not world.nodes[WEST].sql("SELECT 1 FROM pg_stat_wal_receiver WHERE status = 'streaming'"))
    world.nodes[EAST].sql("INSERT INTO t VALUES (2)")
    world.lose_power(EAST)
    order(world, WEST, "takeover", accept_loss=True)

    nft_in_west(world, "delete table inet cut")
    world.start(EAST)
    until(lambda: streams(world, WEST))

    _created, *never_served, takeover = history(world, EAST)
    assert takeover == ("region-change", True, "bytes")
    assert {lost for *_, lost in never_served} <= {"unknown"}


def test_another_major_version_and_a_cut_peering_are_named(world: World):
    attach(world)
    assert "ConfigRefused" in diagnosed(world, WEST, version=world.nodes[WEST].plan.version + 1)

    nft_in_west(world, CUT)

    until(lambda: "partner-unreachable" in findings(world, EAST))
    until(lambda: "writer-unreachable" in findings(world, WEST))
    assert "no-primary" not in findings(world, WEST)
    assert diagnosed(world, EAST) - {"AgentError"} == {"PartnerUnreachable"}
    assert list(healthy.problems(world.status(EAST), None, routed=True)) == []


def test_a_standby_leader_keeps_the_writers_list_of_buffers_for_its_standbys(world: World):
    attach(world)
    plans = {host: postgres_plan(config.load(world.configs[host])) for host in (EAST, WEST)}

    for host, plan in plans.items():
        with entered(world.nodes[host].namespace):
            prewarm.run(plan, 0)

    written, kept = (plan.data_dir / prewarm.LIST for plan in plans.values())
    assert (kept.read_text(), kept.owner()) == (written.read_text(), written.owner())
