"""Clients write through a switchover, a takeover and the failback. Every period is then restored truly.

The tests run in this order. PRIMACY_SHOP_LAB names a lab that already has the pair.
"""

import json
import os
import re
import subprocess
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from typing import NamedTuple

import pytest

from primacy.node.backup.restore import times
from rehearsal.clients.program import Program
from rehearsal.cluster import ROOT, Cluster
from rehearsal.lab import Lab
from rehearsal.pair import SETTLE_S
from rehearsal.scenarios.steps import give_power_back
from rehearsal.waiting import wait_for
from tests.lab.backups import BACKUP_S, backups
from tests.lab.labs import LAB, fresh_lab
from tests.lab.migrate import numbering_client
from tests.lab.pager import Pager

from .user import NODES, User

pytestmark = [pytest.mark.lab, pytest.mark.timeout(5400)]

DSN = "service=writer connect_timeout=3"
COMMITS = 20  # before and after each time that is restored
SEGMENTS = 3  # that are archived during the cut, one a minute
# `total` tells apart two rows that got the same key.
TABLE = """
drop table if exists orders;
create table orders (id bigserial primary key, total bigint default 1e6 * extract(epoch from now()))
"""


class Ack(NamedTuple):
    id: int
    sent: float
    received: float


class Moment(NamedTuple):
    writer: Cluster
    time: str
    rows: set[int]


@dataclass
class Story:
    user: User
    pager: Pager
    acks: list[Ack] = field(default_factory=list)
    moments: dict[str, Moment] = field(default_factory=dict)
    lost: set[int] = field(default_factory=set)

    @contextmanager
    def writing(self, *clusters):
        def hear(line):
            self.acks.append(Ack(*json.loads(line)))

        with ExitStack() as clients:
            for cluster in clusters:
                clients.enter_context(Program(cluster.lab, "app1", numbering_client, DSN, hear))
            yield

    def roles(self, writer=None):
        return self.user.pair.wait_until_healthy(NODES, writer)

    def await_commits(self, count=COMMITS):
        wanted = len(self.acks) + count
        wait_for("new commits", lambda: len(self.acks) >= wanted, SETTLE_S)

    def note(self, period, writer):
        """Choose a time at which the client rests, and read what has been committed by then."""
        self.await_commits()
        last = self.acks[-1]
        self.await_commits()

        rows = numbers(writer, f"select id from orders where id <= {last.id}")  # noqa: S608  # a number
        assert rows >= {ack.id for ack in self.acks if ack.id <= last.id} - self.lost
        time = times.show(times.from_seconds(last.received + numbering_client.REST_S / 2))
        self.moments[period] = Moment(writer, time, rows)

    def await_archive(self, writer):
        """Wait until the current segment is archived, and return the commits acknowledged before."""
        before, node = list(self.acks), writer.primary()
        segment = writer.query(node, "select pg_walfile_name(pg_current_wal_lsn())")
        archived = f"select last_archived_wal >= '{segment}' from pg_stat_archiver"  # noqa: S608  # a file name
        wait_for(f"{segment} in the archive", lambda: writer.try_query(node, archived) == "t", SETTLE_S, 1)
        return before


def sql(cluster, statement):
    return cluster.lab.execute("app1", "psql", "service=writer", "-XAtqc", statement).strip()


def numbers(cluster, query):
    return set(map(int, cluster.query(cluster.primary(), query, "app").split()))


@contextmanager
def until_backed_up(cluster):
    """After the block, wait for the backup with which each term begins."""

    def labels():
        return {one["label"] for one in backups(cluster, "db1", "list").get("backups", ())}

    before = labels()
    yield
    wait_for("the term's first backup", lambda: labels() - before, BACKUP_S, every_s=3)


@pytest.fixture(scope="module")
def story():
    if running := os.environ.get("PRIMACY_SHOP_LAB"):
        yield Story(User(Lab(running)), Pager(Lab(running)))
        return

    with fresh_lab(LAB) as lab:
        story = Story(User(lab), Pager(lab))
        story.user.build(story.pager.arn)
        yield story


def test_two_commands_build_the_pair_and_page_nobody(story):
    story.roles(story.user.pair.first)

    assert [page for page in story.pager.pages() if is_a_call(page)] == []


def is_a_call(page):
    return page.get("state") == "firing" or page.get("NewStateValue") == "ALARM"


def test_a_switchover_loses_no_commit(story):
    old, new = story.roles()
    sql(old, TABLE)
    wait_for("a backup", lambda: backups(old, old.primary(), "status")["last_backup"], BACKUP_S, every_s=3)

    with story.writing(old, new):
        story.note("first", old)
        with until_backed_up(new):
            story.user.run(old, "region", "switchover", "--yes")
        story.note("switched", new)


def test_a_takeover_loses_only_what_was_not_archived(story):
    old, new = story.roles()

    with story.writing(old):
        story.user.pair.fault("peering", "down")
        story.note("cut off", old)
        for _ in range(SEGMENTS):
            archived = story.await_archive(old)
        story.await_commits()
        for node in sorted(old.nodes(), key=old.primary().__eq__):
            old.lab.fault("crash", node)
    preview = json.loads(story.user.run(new, "region", "takeover", "--json", check=False).stdout)
    story.user.run(new, "region", "takeover", check=False)

    with until_backed_up(new):
        story.user.run(new, "region", "takeover", "--accept-loss", "--yes")

    kept = numbers(new, "select id from orders")
    story.lost = {ack.id for ack in story.acks} - kept
    last = next(ack for ack in reversed(story.acks) if ack.id in kept)
    print(f"{len(story.lost)} commits are lost, of the last {story.acks[-1].sent - last.sent:.1f} s")
    assert kept >= {ack.id for ack in archived}
    assert len(story.lost) >= COMMITS
    promised = times.parse(preview["loss"]["last_commit_at"], 0) / times.US
    assert last.sent - 1 <= promised <= last.received


def test_the_runbook_brings_the_lost_rows_back_although_their_keys_were_used_again(story, tmp_path):
    user, old = story.user, story.moments["cut off"].writer
    new = user.pair.other(old)
    with story.writing(new):
        story.await_commits(3 * COMMITS)
        story.note("taken over", new)
    user.pair.fault("peering", "up")
    for node in old.nodes():
        give_power_back(old.lab, node)
    story.roles(new)
    before = numbers(new, "select total from orders")

    event = story.pager.wait_for(state="commits-lost")
    history = wait_for("the count", lambda: recovery_in(user.run(new, "history").stdout), SETTLE_S, 5)
    extracted = user.type(f"{history} --output {tmp_path}", new).stdout
    (load,) = re.findall(r": (primacy .*gunzip.*)", extracted)
    user.type(load, old)
    user.type(runbook_command("LOCK orders"), new)

    had = numbers(new, "select id from recovered.orders")
    assert had >= story.lost
    assert event["lost"]["transactions"] == len(numbers(new, "select id from recovered.orders_keys"))
    assert numbers(new, "select total from orders") == before | numbers(
        new, "select total from recovered.orders"
    )
    user.type(runbook_command("DROP SCHEMA recovered"), new)


def recovery_in(history):
    return next(iter(re.findall(r"to recover\W+(primacy [^`\n]+)", history)), None)


def runbook_command(part):
    runbook = (ROOT / "docs/how-to/runbook.md").read_text()
    (command,) = (
        one[0]
        for one in re.finditer(r"""primacy psql app -c (["'])(.*?)\1""", runbook, re.DOTALL)
        if part in one[2]
    )
    return command


def test_the_failback_loses_no_commit(story):
    old, new = story.roles()

    with story.writing(old, new):
        story.await_commits()
        with until_backed_up(new):
            story.user.run(old, "region", "switchover", "--yes")
        story.note("failed back", new)


@pytest.mark.parametrize("period", ["first", "switched", "cut off", "taken over", "failed back"])
def test_the_other_cluster_leads_to_exactly_the_commits_of_that_time(story, period, tmp_path):
    moment = story.moments[period]
    other = story.user.pair.other(moment.writer)
    archive = tmp_path / "orders.dump"
    rest = f"--database app --table orders --no-rehearsal --output {archive}"

    done = story.user.type(f"primacy extract --to {moment.time} {rest}", other, check=False)
    if done.returncode:
        (hint,) = re.findall(r"`(primacy [^`]*\bextract [^`]+)`", " ".join(done.stderr.split()))
        story.user.type(hint, other)

    read = other.lab.command("exec", other.lab.named("db1"), "--", "pg_restore", "--file=-")
    script = subprocess.run(read, input=archive.read_bytes(), capture_output=True, check=True).stdout.decode()
    (sequence,) = re.findall(r"setval\('public.orders_id_seq', (\d+), true\)", script)
    assert set(map(int, re.findall(r"^(\d+)\t\d+$", script, re.MULTILINE))) == moment.rows
    assert int(sequence) >= max(moment.rows)
