"""Every time of a migration is restored from the side that had the clients, by a real pgBackRest.

Each story runs once, and notes what the clients had committed at some times. The tests restore those.
"""

from __future__ import annotations

import contextlib
import json
import shutil
import tempfile
import time
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path

import pytest

from failover_agent import killpoints
from failover_agent.adapters.postgres.rebuild import after_restore
from failover_agent.errors import RestoreRefused
from primacy.node.backup.extract import archive, dump
from primacy.node.backup.record import Record
from primacy.node.backup.repository import Repository
from primacy.node.backup.restore import in_place, new_cluster, preview, times
from primacy.node.backup.restore.targets import Target
from primacy.node.backup.served import window
from primacy.node.backup.served.periods import Served
from primacy.node.backup.settings import Settings
from primacy.node.backup.storage import LocalStorage
from primacy.node.migrate import commands, replication
from primacy.node.migrate.recording import Recorder
from tests.contract.archived_server import Server, as_postgres
from tests.contract.postgres_nodes import newest_bin_dir
from tests.support.postgres_plan import PLAN
from tests.support.postgres_versions import major_version

from .servers import APP, LEDGER, MOVER, Postgres, until
from .stepped import SETTINGS, SteppedMove, crash

pytestmark = [pytest.mark.needs("root"), pytest.mark.slow]

BIN = newest_bin_dir()
OLD = "shop"
NEW = "shop-g2"
TABLES = f"""{LEDGER}
CREATE TABLE down (id int GENERATED ALWAYS AS IDENTITY (INCREMENT -1) PRIMARY KEY);
INSERT INTO down VALUES (DEFAULT), (DEFAULT);
CREATE SEQUENCE shared; CREATE TABLE "Odd %s" (n numeric PRIMARY KEY DEFAULT nextval('shared'));
INSERT INTO "Odd %s" VALUES (DEFAULT), (DEFAULT);
"""
INSERTS = (
    'INSERT INTO ledger DEFAULT VALUES; INSERT INTO down DEFAULT VALUES; INSERT INTO "Odd %s" DEFAULT VALUES'
)
REMAINS = """
SELECT (SELECT count(*) FROM pg_subscription) + (SELECT count(*) FROM pg_publication)
     + (SELECT count(*) FROM pg_event_trigger) + (SELECT count(*) FROM pg_roles WHERE rolname ~ 'migration')
     + (SELECT count(*) FROM pg_namespace WHERE nspname ~ 'migration')
"""


@dataclass
class Gate:
    story: Story
    is_given: bool = False

    def close(self):
        self.is_given = False
        self.story.note("stopped")

    def give(self):
        self.is_given = True
        self.story.note("given")

    def reopen(self):
        return not self.is_given

    def open(self):
        pass


class RecordedMove(SteppedMove):
    recorder = Recorder()

    @property
    def node(self):
        return replace(super().node, recorder=self.recorder)


@dataclass
class Story:
    place: Path
    servers: dict[str, Postgres] = field(default_factory=dict)  # by stanza
    moments: dict[str, tuple[int, int]] = field(default_factory=dict)  # the time, and the rows by then
    rows: int = 0
    refusal: str = ""  # of a switch before the first backup
    after_crash: Served = field(default_factory=Served)

    def settings(self, stanza):
        config = str(self.place / "pgbackrest.conf")
        server = self.servers[stanza]
        agent = str(self.place / "no-agent")
        return Settings(stanza, 7, "", config, agent, str(self.place), str(server.root), server.port)

    def start(self, stack, stanza, role):
        push = f"pgbackrest --config={self.place}/pgbackrest.conf --stanza={stanza} archive-push %p"
        archiving = f"archive_mode = on\narchive_command = '{push}'" if stanza else ""
        home = self.directory()  # its own initdb, and so its own system identifier
        server = Postgres(major_version(BIN), home, role, f"{SETTINGS}\n{archiving}")
        stack.callback(server.remove)
        server.sql(APP, database="postgres")
        if stanza:
            self.servers[stanza] = server
            with (self.place / "pgbackrest.conf").open("a") as config:
                config.write(f"[{stanza}]\npg1-path={server.data}\npg1-port={server.port}\n")
                config.write(f"pg1-socket-path={home}\n")
            self.pgbackrest(stanza, "stanza-create")
        return server

    def pgbackrest(self, stanza, *words):
        return as_postgres(
            "pgbackrest", f"--config={self.place}/pgbackrest.conf", f"--stanza={stanza}", *words
        )

    def back_up(self, stanza):
        self.pgbackrest(stanza, "backup")
        catalog = Repository(self.settings(stanza)).catalog(all_wal=False)
        until(lambda: time.time() > catalog.backups[-1].ended)
        return catalog

    def note(self, name):
        self.moments.setdefault(name, (times.from_seconds(time.time()), self.rows))

    def write(self, server, name):
        """Note a time between two commits."""
        for number in range(2):
            server.sql("INSERT INTO ledger (side) SELECT 'x' FROM generate_series(1, 10)", user="app")
            self.rows += 10
            if not number:
                self.note(name)

    def target(self, name):
        return Target("time", self.moments[name][0])

    def directory(self):
        directory = Path(tempfile.mkdtemp(dir=self.place))
        shutil.chown(directory, "postgres")
        return directory

    def extract(self, asked, name, database="shop", **how):
        """Return the stanza that was used, the rows, the sequence's value and the warnings."""
        own = self.settings(asked)
        plan = archive.plan(own, self.target(name).fields(), database, **how)
        directory = self.directory()
        request = dump.Request(str(BIN), str(directory), own.config, plan["stanza"], plan["target"], database)
        dumped = dump.run(replace(request, tables=["ledger"], rehearses=False))
        script = as_postgres(BIN / "pg_restore", "-f-", directory / dump.ARCHIVE)
        value = int(script.partition("ledger_id_seq', ")[2].partition(",")[0])
        return plan["stanza"], dumped["rows"]["public.ledger"], value, dumped["warnings"]

    @contextlib.contextmanager
    def restored(self, stanza, target, read=None):
        """Yield the result of a restore into a new cluster, and a server on its data."""
        directory = self.directory()
        data = directory / "data"
        request = new_cluster.Request(
            str(BIN), str(data), self.settings(stanza).config, stanza, target.fields()
        )
        result = new_cluster.NewCluster(request, read).run()
        server = Server(directory, BIN)
        options = f"-c archive_mode=off -c listen_addresses= -p 5432 -k {directory}"
        as_postgres(BIN / "pg_ctl", "-D", data, "-o", options, "-l", directory / "log", "-w", "start")
        try:
            yield result, server
        finally:
            server.stop(data, "immediate")

    @contextlib.contextmanager
    def unrecorded(self):
        """Hide the record, as if an earlier release had made the switches."""
        directories = list(self.place.glob("repo/archive/*/served"))
        for directory in directories:
            directory.rename(directory.with_name("hidden"))
        try:
            yield
        finally:
            for directory in directories:
                directory.with_name("hidden").rename(directory)


def ask(server, statement, database="shop", user="postgres"):
    return as_postgres("psql", "-h", server.place, "-U", user, "-XAtqc", statement, database)


@contextlib.contextmanager
def replicating(source_stanza, target_stanza):
    """Yield a verified migration whose target has been backed up, although its timer does not know that."""
    with contextlib.ExitStack() as stack:
        place = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="past-")))
        shutil.chown(place, "postgres")
        (place / "pgbackrest.conf").write_text(
            f"[global]\nrepo1-path={place}/repo\nlock-path={place}/lock\nlog-level-file=off\nstart-fast=y\n"
            "compress-type=zst\nrepo1-bundle=y\nrepo1-retention-full=9\n"
        )
        story = Story(place)
        source = story.start(stack, source_stanza, "source")
        source.sql(MOVER, database="postgres")
        source.sql("CREATE DATABASE shop OWNER app", database="postgres")
        source.sql(TABLES, user="app")
        if source_stanza:
            source.sql("ALTER ROLE mover SUPERUSER")
            story.back_up(source_stanza)
            story.write(source, "before")
            until(lambda: time.time() > story.moments["before"][0] / times.US + 1)  # identifiers have seconds
        else:
            may_subscribe = "GRANT pg_create_subscription TO mover"
            source.sql(replication.helper_sql("mover") if source.version < 16 else may_subscribe)

        target = story.start(stack, target_stanza, "target")
        story.back_up(target_stanza)
        (place / "backup.json").write_text(json.dumps(asdict(story.settings(target_stanza))))

        move = RecordedMove(source, target)
        stack.callback(move.kill)
        stack.callback(killpoints.arm, "", crash)
        move.recorder = Recorder(place / "backup.json", 1)
        move.gates = Gate(story), Gate(story)
        options = (
            move.options(generation=True, freeze_schema=True)
            if source_stanza
            else move.options(databases=("shop",))
        )
        commands.start(move.node, options)
        move.serve()
        move.wait_until_replicating()
        move.succeed("verify")

        story.refusal = move.refusal("switch")
        Record(place).record_catalog(Repository(story.settings(target_stanza)).catalog(all_wal=False))
        yield story, move


@pytest.fixture(scope="module")
def upgrade():
    with replicating(OLD, NEW) as (story, move):
        story.write(move.source, "trial")
        move.succeed("switch")
        story.write(move.target, "switched")
        move.succeed("back")
        story.write(move.source, "back")

        move.request("switch")
        move.crash_at("given-before-open")
        story.write(move.target, "crashed")
        story.after_crash = Repository(story.settings(NEW)).served()
        move.run_until(lambda: move.state.phase == "replicating")
        story.write(move.target, "again")

        move.succeed("finish")
        story.write(move.target, "finished")
        for stanza in story.servers:
            story.pgbackrest(stanza, "check")
        yield story


def test_a_switch_is_refused_until_the_new_side_has_a_backup(upgrade):
    assert upgrade.refusal == "NoBackupYet"


@pytest.mark.parametrize(
    ("moment", "asked", "used"),
    [
        ("before", NEW, OLD),
        ("trial", NEW, OLD),
        ("stopped", NEW, OLD),
        ("given", OLD, NEW),
        ("switched", OLD, NEW),
        ("back", NEW, OLD),
        ("crashed", NEW, NEW),
        ("finished", NEW, NEW),
    ],
)
def test_an_extraction_has_the_commits_and_the_sequence_of_that_time(upgrade, moment, asked, used):
    stanza, rows, sequence, _ = upgrade.extract(asked, moment)

    assert (stanza, rows) == (used, upgrade.moments[moment][1])
    assert sequence >= rows


def test_between_a_crash_and_its_repair_the_record_does_not_vouch_for_the_old_side(upgrade):
    assert upgrade.after_crash.is_unknown(upgrade.target("crashed").number)


@pytest.mark.parametrize(("moment", "stanza", "other"), [("trial", NEW, 1), ("switched", OLD, 2)])
def test_a_generation_is_not_restored_to_a_time_without_the_clients(upgrade, moment, stanza, other):
    target = upgrade.target(moment)
    with pytest.raises(RestoreRefused) as refused:
        in_place.plan(upgrade.settings(stanza), "", target, (), "")
    assert f"primacy extract --to {target.value()}" in refused.value.hint

    with pytest.raises(RestoreRefused) as refused, upgrade.restored(stanza, target):
        pass
    assert f"restore_generation={other}" in refused.value.hint


@pytest.mark.parametrize(("moment", "generation"), [("before", 1), ("switched", 2), ("back", 1), ("", 2)])
def test_a_new_cluster_is_planned_from_the_generation_with_the_clients(
    upgrade, monkeypatch, moment, generation
):
    monkeypatch.setattr(preview, "ROOT", f"{upgrade.place}/repo")
    monkeypatch.setattr(preview, "region_of", lambda _name, region: region)
    monkeypatch.setattr(preview, "Bucket", lambda *_: LocalStorage())
    typed = upgrade.target(moment).fields() if moment else {}

    plan = preview.preview("eu-central-1", ["backups"], "shop", typed, "")

    assert (plan["generation"], "WARNING" in plan["summary"]) == (generation, False)


@pytest.mark.parametrize(("moment", "stanza"), [("back", OLD), ("again", NEW)])
def test_a_new_cluster_has_nothing_of_the_migration(upgrade, moment, stanza):
    with upgrade.restored(stanza, upgrade.target(moment)) as (result, server):
        assert (result["warnings"], result["subscriptions"]) == ([], [])
        assert (ask(server, REMAINS), ask(server, REMAINS, "postgres")) == ("0", "0")
        assert int(ask(server, "SELECT count(*) FROM ledger")) == upgrade.moments[moment][1]
        ask(server, f"{INSERTS}; CREATE TABLE later ()", user="app")


def test_the_status_begins_with_the_first_switch_and_lists_every_period(upgrade):
    repository = Repository(upgrade.settings(NEW))
    catalog = repository.catalog(all_wal=True)

    earliest = window.narrowed(repository.restorable(catalog), catalog.served).earliest

    assert times.from_seconds(earliest) > upgrade.target("stopped").number
    assert [period["generation"] for period in window.fields(catalog.served)] == [1, 2, 1, 2]


def test_pgbackrest_is_not_disturbed_by_the_record(upgrade):
    for words in (["expire"], ["info"], ["verify", "--log-level-console=info"], ["stanza-create"]):
        assert "served" not in upgrade.pgbackrest(NEW, *words)
    assert list(upgrade.place.glob(f"repo/archive/{NEW}/served/*.json"))


def test_without_a_record_an_early_time_is_derived_and_a_subscriber_is_recognized(upgrade):
    with upgrade.unrecorded():
        assert upgrade.extract(NEW, "before")[0] == OLD

        stanza, rows, value, warnings = upgrade.extract(NEW, "back")

    assert (stanza, value >= rows, len(warnings)) == (NEW, True, 1)


def test_without_a_record_a_restore_in_place_warns_and_repairs_the_sequences(upgrade):
    target = upgrade.target("trial")
    system = Repository(upgrade.settings(NEW)).systems()[0]
    with upgrade.unrecorded():
        plan, _ = in_place.plan(upgrade.settings(NEW), system, target, (), "")
        assert plan.doubt

        # Only read, so the data is as the agent finds it after the promotion.
        with upgrade.restored(NEW, target, lambda *_: {}) as (_, server):
            found = []
            postgres = replace(PLAN, version=major_version(BIN), socket_dir=server.place)
            for _ in range(2):  # as after a crash
                after_restore.reapply_roles(
                    postgres, {"roles": {}, "memberships": []}, False, found.append, print
                )

            assert [one for one in found[0] if "subscri" in one or "could not" in one] == []
            assert "still replicating into shop" in found[0][0]
            assert (ask(server, REMAINS), ask(server, REMAINS, "postgres")) == ("0", "0")
            ask(server, INSERTS, user="app")


@pytest.fixture(scope="module")
def move_in():
    with replicating("", OLD) as (story, move):
        story.write(move.source, "trial")
        move.request("switch")
        move.crash_at("given-before-open")
        story.note("given")
        move.run_until(lambda: move.state.phase == "replicating")
        story.write(move.target, "switched")
        move.succeed("finish")
        story.pgbackrest(OLD, "check")
        yield story


def test_a_time_at_which_a_foreign_source_served_is_refused_only_for_its_databases(move_in):
    with pytest.raises(RestoreRefused, match="source of the migration of shop"):
        move_in.extract(OLD, "trial")

    assert archive.plan(move_in.settings(OLD), move_in.target("trial").fields(), "postgres")["stanza"] == OLD


@pytest.mark.parametrize("moment", ["given", "switched"])
def test_from_the_switch_on_the_restored_cluster_admits_the_clients(move_in, moment):
    with move_in.restored(OLD, move_in.target(moment)) as (_, server):
        assert (ask(server, REMAINS), ask(server, REMAINS, "postgres")) == ("0", "0")
        assert int(ask(server, "SELECT count(*) FROM ledger", user="app")) == move_in.moments[moment][1]
        ask(server, INSERTS, user="app")
