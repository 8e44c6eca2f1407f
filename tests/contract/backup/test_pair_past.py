"""In a pair, every time leads to the one cluster and timeline that has it, by a real pgBackRest.

`shop` writes beyond the point from which `shop-dr` takes over. Then `shop` is the writer again.
"""

from __future__ import annotations

import contextlib
import os
import shutil
import tempfile
import time
from dataclasses import replace
from pathlib import Path

import pytest

from failover_agent.adapters.http.handlers import App
from failover_agent.adapters.http.server import HttpServers
from primacy.node.backup import __main__ as timer
from primacy.node.backup.repository import Repository
from primacy.node.backup.restore import in_place, new_cluster, targets, times, versions
from primacy.node.backup.restore.plan import Plan
from primacy.node.backup.restore.targets import Target
from primacy.node.backup.served import store, window
from primacy.node.backup.settings import Settings
from tests.contract.archived_server import Server, as_postgres
from tests.contract.migrate.servers import until
from tests.contract.postgres_nodes import newest_bin_dir
from tests.unit.backup.test_turns import Referee

pytestmark = [pytest.mark.slow, pytest.mark.needs("root")]


class Cluster(Server):
    def __init__(self, name, stack):
        super().__init__(
            Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="pair-"))), newest_bin_dir()
        )
        shutil.chown(self.place, "postgres")
        place = self.place
        self.name = name
        self.data = place / "data"
        self.config.write_text(
            f"[global]\nrepo1-path={place}/repo\nlock-path={place}/lock\nlog-level-file=off\nstart-fast=y\n"
            f"compress-type=zst\nrepo1-bundle=y\n[{name}]\npg1-path={self.data}\npg1-socket-path={place}\n"
        )
        self.settings = Settings(name, 7, "", str(self.config), f"{place}/agent", str(place), str(place))

        self.agent = Referee()
        listeners = HttpServers(App(self.agent, ["db1"], postgres_uid=os.getuid()))
        listeners.open_unix(place / "agent")
        stack.callback(listeners.close)
        stack.callback(lambda: (self.data / "postmaster.pid").exists() and self.stop(self.data, "immediate"))

    def run(self):
        push = f"pgbackrest --config={self.config} --stanza={self.name} archive-push %p"
        self.start(self.data, archives=True, push=push)

    def pgbackrest(self, *words):
        as_postgres("pgbackrest", f"--config={self.config}", f"--stanza={self.name}", *words)

    def copy(self, writer):
        """Become a standby that has all that the writer has now."""
        shutil.rmtree(self.data, ignore_errors=True)
        as_postgres(self.bin_dir / "pg_basebackup", "-h", writer.place, "-Ncfast", "-D", self.data)
        as_postgres("touch", self.data / "standby.signal")

    def promote(self):
        self.run()
        self.ask("select pg_promote()")

    def back_up(self, term):
        self.agent.term = term
        assert timer.run_scheduled(self.settings) == 0
        ended = Repository(self.settings).catalog(all_wal=False).backups[-1].ended
        until(lambda: time.time() > ended)

    def write(self):
        """Return a time between two commits, and the rows by then."""
        self.ask("insert into rows values (1); select pg_switch_wal()")
        moment = now(), self.ask("select count(*) from rows")
        self.ask("insert into rows values (2)")
        return moment

    def plan(self, target):
        repository = Repository(self.settings)
        return versions.plan(repository.catalog(all_wal=True), target, repository.reader)[1]

    def rows_at(self, target):
        data = Path(tempfile.mkdtemp(dir=self.place))
        shutil.chown(data, "postgres")
        request = new_cluster.Request(
            str(self.bin_dir), f"{data}/data", str(self.config), self.name, target.fields()
        )
        read = lambda server, _: {"rows": str(server.row("select count(*) from public.rows")[0])}  # noqa: E731
        return new_cluster.NewCluster(request, read).run()["rows"]


def now():
    return times.from_seconds(time.time())


@pytest.fixture(scope="module")
def pair():
    with contextlib.ExitStack() as stack:
        shop = Cluster("shop", stack)
        other = Cluster("shop-dr", stack)
        shutil.copy(shop.config, other.place / store.PARTNER_CONFIG)
        shutil.copy(other.config, shop.place / store.PARTNER_CONFIG)
        as_postgres(shop.bin_dir / "initdb", "-ND", shop.data, "-A", "trust", "--wal-segsize=1")
        shop.run()
        shop.ask("create table rows (n int)")
        shop.back_up(1)

        moments = {"first": shop.write()}
        other.copy(shop)
        moments["abandoned"] = shop.write()
        last_rows = shop.ask("select count(*) from rows")
        shop.stop(shop.data)
        moments["outage"] = now(), last_rows

        other.pgbackrest("stanza-create", "--no-online")
        other.promote()
        moments["unprotected"] = other.write()
        other.pgbackrest("check")
        before_backup = other.plan(Target("time", moments["unprotected"][0]))
        other.back_up(2)
        moments["taken over"] = other.write()
        hints = [
            in_place.hint_in_standby_cluster(shop.settings, Target("time", at)) for at, _ in moments.values()
        ]

        shop.copy(other)
        other.stop(other.data)
        shop.promote()
        shop.back_up(3)
        moments["failed back"] = shop.write()
        shop.stop(shop.data)
        yield (
            {"shop": shop, "shop-dr": other},
            moments,
            dict(zip(moments, hints, strict=False)),
            before_backup,
        )


def follow(clusters, name, time_us):
    """Do as the refusals say. Returns the cluster and the target that work."""
    target = Target("time", time_us)
    for _ in range(3):
        outcome = clusters[name].plan(target)
        if isinstance(outcome, Plan):
            return name, target
        if outcome.elsewhere and outcome.elsewhere.is_certain:
            name = outcome.elsewhere.cluster
            assert f"--from {name} " in outcome.error(targets.VARIABLES).hint
        else:
            target = outcome.nearest
    raise AssertionError(f"the hints lead in a circle: {outcome}")


@contextlib.contextmanager
def moved_away(paths):
    paths = list(paths)
    for path in paths:
        path.rename(path.with_name("away"))
    try:
        yield
    finally:
        for path in paths:
            path.with_name("away").rename(path)


@pytest.mark.parametrize(
    ("moment", "cluster"),
    [
        ("first", "shop"),
        ("abandoned", "shop"),
        ("outage", "shop"),
        ("taken over", "shop-dr"),
        ("failed back", "shop"),
    ],
)
def test_the_hints_of_either_cluster_lead_to_the_commits_up_to_then(pair, moment, cluster):
    clusters, moments, *_ = pair
    time_us, rows = moments[moment]

    ((found, target),) = {follow(clusters, asked, time_us) for asked in clusters}

    assert (found, clusters[found].rows_at(target)) == (cluster, rows)


def test_a_time_before_the_new_writers_first_backup_leads_to_the_end_of_that(pair):
    clusters, moments, *_ = pair
    (backup,) = Repository(clusters["shop-dr"].settings).catalog(all_wal=False).backups

    found = {follow(clusters, asked, moments["unprotected"][0]) for asked in clusters}

    assert found == {("shop-dr", Target("time", times.from_seconds(backup.ended)))}


def test_a_new_writer_without_a_backup_does_not_blame_the_partner_for_its_own_time(pair):
    *_, before_backup = pair

    assert (before_backup.elsewhere, before_backup.nearest) == (None, None)


def test_a_standby_cluster_offers_a_switchover_only_for_its_own_times(pair):
    _, _, hints, _ = pair

    assert {moment for moment, hint in hints.items() if "region switchover" in hint} == {
        "first",
        "abandoned",
        "outage",
    }


def test_the_record_outlives_the_partners_region(pair):
    clusters, *_ = pair
    with moved_away([clusters["shop-dr"].place / "repo"]):
        served = Repository(clusters["shop"].settings).catalog(all_wal=True).served

    periods = [(period["cluster"], period["timeline"]) for period in window.fields(served)]
    assert periods == [("shop", 1), ("shop-dr", 2), ("shop", 3)]


def test_without_a_record_the_hints_still_find_the_abandoned_timeline_and_admit_their_doubt(pair):
    clusters, moments, *_ = pair
    with moved_away(
        path for cluster in clusters.values() for path in cluster.place.glob("repo/archive/*/served")
    ):
        abandoned = Target("time", moments["abandoned"][0])
        assert follow(clusters, "shop-dr", abandoned.number) == ("shop", replace(abandoned, timeline=1))

        refusal = clusters["shop"].plan(Target("time", moments["outage"][0]))
        assert (refusal.elsewhere.is_certain, refusal.nearest.timeline) == (False, 1)
