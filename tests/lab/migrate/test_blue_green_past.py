"""A client writes through `switch`, `back`, `switch` and `finish`. Every period is then restored truly.

The tests run in this order. Each extraction launches an instance, and the last test discards data.
"""

from __future__ import annotations

import json
import re
import shlex
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

import pytest

from primacy.node.backup.restore import times
from rehearsal.blue_green import NEW, BlueGreen
from rehearsal.clients.program import Program
from rehearsal.waiting import wait_for
from tests.lab import clusters
from tests.lab.backups import backups
from tests.lab.labs import copy_of
from tests.lab.migrate import numbering_client
from tests.lab.operator.command import primacy

pytestmark = [pytest.mark.lab, pytest.mark.timeout(3600)]

SPEC = clusters.ONE_NODE
GREEN = "db201"
COMMAND_S = 1200
COMMITS = 20  # before and after each time that is restored
REMAINS = """
select (select count(*) from pg_subscription) + (select count(*) from pg_roles where rolname ~ 'migration')
     + (select count(*) from pg_namespace where nspname ~ 'migration')
"""


class Ack(NamedTuple):
    id: int
    sent: float
    received: float


@dataclass
class Story:
    both: BlueGreen
    acks: list[Ack] = field(default_factory=list)
    last_acks: dict[str, Ack] = field(default_factory=dict)  # before the time of each period

    def hear(self, line: str) -> None:
        self.acks.append(Ack(*json.loads(line)))

    def writing(self) -> Program:
        cluster = self.both.cluster
        return Program(
            cluster.lab, cluster.app, numbering_client, "service=writer connect_timeout=3", self.hear
        )

    def sql(self, statement: str) -> str:
        cluster = self.both.cluster
        return cluster.lab.execute(cluster.app, "psql", "service=writer", "-XAtqc", statement).strip()

    def note(self, period: str) -> None:
        """Choose a commit of the period that has begun."""
        count = len(self.acks)
        wait_for(f"commits in the period {period}", lambda: len(self.acks) > count + 2 * COMMITS, 180)
        self.last_acks[period] = self.acks[count + COMMITS]

    def move(self, verb: str, period: str) -> None:
        self.both.migrate("verify")
        self.both.migrate(verb, "--yes")
        self.note(period)

    def time_in(self, period: str) -> str:
        """Return a time at which the client rests."""
        return times.show(times.from_seconds(self.last_acks[period].received + numbering_client.REST_S / 2))

    def ids(self) -> set[int]:
        return set(map(int, self.sql("select id from orders").split()))

    def committed_by(self, period: str) -> set[int]:
        """Return the rows of that time. A switch may have come between a commit and its answer."""
        last = self.last_acks[period].id
        rows = {number for number in self.ids() if number <= last}
        assert rows >= {ack.id for ack in self.acks if ack.id <= last}
        return rows

    def extracted(self, words: list[str], directory: Path) -> tuple[set[int], int]:
        """Run `primacy extract`, and return the rows in its archive and the value of their sequence."""
        archive = directory / "orders.dump"
        more = ["--table", "orders", "--no-rehearsal", "--output", str(archive)]
        done = primacy(self.both.cluster, *words, *more, timeout_s=COMMAND_S)
        print(done.stdout, done.stderr)
        assert not re.search("still replicating|do not record|may lack", done.stdout + done.stderr)

        pg_restore = (f"/usr/lib/postgresql/{NEW}/bin/pg_restore", "--file=-")
        command = self.both.cluster.lab.command("exec", GREEN, "--", *pg_restore)
        script = subprocess.run(command, input=archive.read_bytes(), capture_output=True, check=True).stdout
        (rows,) = re.findall(rb"FROM stdin;\n(.*?)\\\.", script, re.DOTALL)
        (value,) = re.findall(rb"setval\('public.orders_id_seq', (\d+), true\)", script)
        return set(map(int, rows.split())), int(value)


@pytest.fixture(scope="module")
def story() -> Iterator[Story]:
    with copy_of(SPEC) as cluster:
        story = Story(BlueGreen.of(cluster, SPEC))
        story.sql("create table orders (id bigserial primary key)")
        with story.writing():
            story.both.begin(NEW)
            story.note("trial")
            story.move("switch", "switched")
            story.move("back", "back")
            story.move("switch", "switched again")
        yield story


def test_the_new_generation_had_a_backup_when_it_got_the_clients(story: Story) -> None:
    status = backups(story.both.cluster, GREEN, "status")
    first = backups(story.both.cluster, GREEN, "list")["backups"][0]
    served = status["served"]

    assert [period["generation"] for period in served] == [1, 2, 1, 2]
    # Its end is rounded up to a whole second.
    assert times.parse(first["ended"], 0) <= times.parse(served[1]["since"], 0) + times.US


def test_an_extraction_works_during_the_upgrade(story: Story, tmp_path: Path) -> None:
    words = ["extract", "--to", story.time_in("switched"), "--database", "app"]

    rows, sequence = story.extracted(words, tmp_path)

    assert rows == story.committed_by("switched")
    assert sequence >= max(rows)


def test_the_upgrade_is_finished_while_the_client_writes(story: Story) -> None:
    with story.writing():
        story.both.migrate("finish", "--yes")
        story.note("finished")
    version = Path(story.both.cluster.inventory) / "group_vars/all/version.yml"
    version.write_text(f"postgresql_version: {NEW}\n")

    assert story.ids() >= {ack.id for ack in story.acks}


@pytest.mark.parametrize("period", ["trial", "back"])
def test_a_time_of_the_old_generation_is_refused_with_a_command_that_works(
    story: Story, period: str, tmp_path: Path
) -> None:
    restore = ("restore", "--in-place", "--to", story.time_in(period), "--yes")
    refused = primacy(story.both.cluster, *restore, check=False, timeout_s=COMMAND_S)
    said = " ".join((refused.stdout + refused.stderr).split())
    assert (refused.returncode != 0, "generation 1 had the clients" in said) == (True, True), said
    (hint,) = re.findall(r"`primacy ([^`]*\bextract [^`]+)`", said)

    rows, sequence = story.extracted(shlex.split(hint.replace("NAME", "app")), tmp_path)

    assert rows == story.committed_by(period)
    assert sequence >= max(rows)


def test_a_restore_to_before_finish_does_not_bring_the_migration_back(story: Story) -> None:
    green = story.both.generation(2)
    expected = story.committed_by("switched again")

    primacy(
        green, "restore", "--in-place", "--to", story.time_in("switched again"), "--yes", timeout_s=COMMAND_S
    )

    assert story.ids() == expected
    assert int(story.sql(numbering_client.INSERT)) > max(expected)
    assert [green.query(GREEN, REMAINS, database) for database in ("postgres", "app")] == ["0", "0"]
    assert story.both.migrate("status")["phase"] == "none"
