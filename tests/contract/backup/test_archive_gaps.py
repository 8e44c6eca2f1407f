"""A failover leaves nothing out of the archive that the old primary had not archived yet (N8)."""

from __future__ import annotations

import shutil
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from failover_agent.adapters.linux.clock import SystemClock
from failover_agent.adapters.postgres.data_dir.on_disk import segment_name
from failover_agent.adapters.postgres.server.shutdown import DRAIN_S
from failover_agent.core.backup.archive import is_segment, unarchived
from failover_agent.core.backup.archiving import Archiving
from failover_agent.core.model import ServerState
from failover_agent.core.replication.slots import SlotsSeen
from tests.contract.failover.test_killed_starts import killed_at
from tests.contract.failover.test_stopping import has_everything_of
from tests.contract.namespaces import entered
from tests.contract.postgres_nodes import USER, Node, all_received, look, two_nodes, until

pytestmark = [pytest.mark.lab, pytest.mark.slow]

# Away while there is a file `away`. It takes a segment again that it has, and refuses another of that name.
TAKE = "if test -e {0}/%f; then cmp -s %p {0}/%f; else cp %p {0}/.%f && mv {0}/.%f {0}/%f; fi"
COMMAND = f"test ! -e {{0}}/away && {TAKE}"

SEGMENT = 16 << 20


@pytest.fixture
def archive() -> Iterator[Path]:
    with tempfile.TemporaryDirectory(prefix="archive-") as name:
        shutil.chown(name, USER)
        Path(name).chmod(0o755)
        yield Path(name)


@pytest.fixture
def pair(archive: Path) -> Iterator[tuple[Node, Node]]:
    """db1 is primary and archives, db2 follows."""
    with tempfile.TemporaryDirectory(prefix="pg-gaps-") as place:
        Path(place).chmod(0o755)
        with two_nodes(Path(place)) as (db1, db2):
            for node in (db1, db2):
                with node.plan.config_file.open("a") as config:
                    config.write(f"archive_mode=on\narchive_command='{COMMAND.format(archive)}'\n")
            db1.postgres.init(lambda _: None)
            db1.postgres.start_primary()
            with entered(db2.namespace):
                db2.postgres.clone("db1", lambda _: None)
            db2.postgres.start_standby("db1")
            yield db1, db2


def write(node: Node, segments: int) -> list[str]:
    """Whole segments of WAL; their names."""
    names = []
    for _ in range(segments):
        node.sql("SELECT pg_logical_emit_message(false, 'fill', 'x')")
        names.append(node.sql("SELECT pg_walfile_name(pg_current_wal_insert_lsn())")[0][0])
        node.sql("SELECT pg_switch_wal()")
    return names


def told(primary: Node) -> Archiving:
    seen = primary.postgres.slots()
    assert isinstance(seen, SlotsSeen), seen
    assert seen.archiving is not None
    return seen.archiving


def archived(archive: Path) -> set[str]:
    return {path.name for path in archive.iterdir() if is_segment(path.name)}


def promote(standby: Node, last_archived: str, above: int) -> int:
    offer = unarchived(look(standby), last_archived)
    return standby.postgres.promote(60, SystemClock().now() + 60, above=above, unarchived=offer)


def test_the_new_primary_archives_the_wal_that_the_lost_one_had_not(
    pair: tuple[Node, Node], archive: Path
) -> None:
    """Twice: what the second had not archived comes from two timelines."""
    db1, db2 = pair
    written = write(db1, 2)
    until(lambda: told(db1).last_wal == written[-1])
    (archive / "away").touch()
    written += write(db1, 4)
    all_received(db2, db1)
    last = told(db1).last_wal
    assert last == written[1]

    db1.postgres.kill()
    assert promote(db2, last, above=1) == 2
    written += write(db2, 2)
    db1.postgres.start_standby("db2")  # fetches the history of timeline 2, which db2 cannot archive either
    all_received(db1, db2)
    assert told(db2).last_wal == "", "it archived nothing yet"
    db2.postgres.kill()
    assert promote(db1, last, above=2) == 3
    written += write(db1, 1)
    assert not archived(archive) & set(written[2:])

    (archive / "away").unlink()
    until(lambda: archived(archive) >= set(written))
    assert {path.name for path in archive.glob("*.history")} == {"00000002.history", "00000003.history"}
    until(lambda: told(db1).waits_s == 0)
    assert not told(db1).failing


def test_a_segment_at_whose_end_the_primary_was_killed_is_archived_after_its_restart(
    pair: tuple[Node, Node], archive: Path
) -> None:
    """PostgreSQL syncs the segment first, and then marks it as ready."""
    db1, _ = pair
    (archive / "away").touch()
    db1.sql("ALTER SYSTEM SET wal_keep_size = '1GB'")  # a checkpoint marks only what it wants to remove
    written = write(db1, 2)
    db1.postgres.kill()
    (db1.plan.wal_dir / "archive_status" / f"{written[-1]}.ready").unlink()
    (archive / "away").unlink()

    db1.postgres.start_primary()
    written += write(db1, 1)

    until(lambda: written[-1] in archived(archive))
    assert archived(archive) >= set(written)


def test_a_segment_at_whose_end_the_stream_broke_is_archived_too(
    pair: tuple[Node, Node], archive: Path
) -> None:
    """PostgreSQL marks such a segment neither as archived nor as ready."""
    db1, db2 = pair
    (archive / "away").touch()
    written = write(db1, 3)
    all_received(db2, db1)
    db1.postgres.kill()
    (db2.plan.wal_dir / "archive_status" / f"{written[1]}.done").unlink()

    promote(db2, "", above=1)

    (archive / "away").unlink()
    until(lambda: archived(archive) >= set(written))


def test_an_idle_primary_hands_over_without_padding_its_segment(
    pair: tuple[Node, Node], archive: Path
) -> None:
    db1, db2 = pair
    written = write(db1, 1)
    db1.sql("CHECKPOINT")
    ((segment,),) = db1.sql("SELECT pg_walfile_name(pg_current_wal_insert_lsn())")
    all_received(db2, db1)

    db1.postgres.stop(60, archives=False, successor="db2")
    db1.postgres.await_exit()

    assert segment_name(1, db1.postgres.wal_end(), SEGMENT) == segment
    assert has_everything_of(db2, db1)
    assert promote(db2, "", above=1) == 2
    written += write(db2, 1)
    until(lambda: archived(archive) >= set(written))
    db1.postgres.start_standby("db2")
    all_received(db1, db2)


def test_a_switchover_does_not_wait_for_the_archive_where_the_next_primary_gives_it_the_rest(
    pair: tuple[Node, Node], archive: Path
) -> None:
    db1, db2 = pair
    hangs = archive / "hangs"
    with db1.plan.config_file.open("a") as config:
        config.write(f"archive_command='touch {hangs}; sleep 1000'\n")
    db1.sql("SELECT pg_reload_conf()")
    written = write(db1, 2)
    until(hangs.exists)
    all_received(db2, db1)

    began = time.monotonic()
    db1.postgres.stop(60, archives=False)
    assert time.monotonic() - began < DRAIN_S
    assert look(db1).clean
    assert promote(db2, "", above=1) == 2
    until(lambda: archived(archive) >= set(written))


@pytest.mark.parametrize("away", [False, True], ids=["archive there", "archive away"])
def test_a_switchover_leaves_nothing_out(pair: tuple[Node, Node], archive: Path, *, away: bool) -> None:
    """The old primary archives all that it has before it ends; what it cannot, the new one does."""
    db1, db2 = pair
    written = write(db1, 1)
    until(lambda: told(db1).last_wal == written[0])
    if away:
        (archive / "away").touch()
    written += write(db1, 3)
    all_received(db2, db1)

    db1.postgres.stop(20)
    assert (archived(archive) >= set(written)) is not away
    assert promote(db2, written[0], above=1) == 2
    (archive / "away").unlink(missing_ok=True)
    written += write(db2, 1)
    until(lambda: archived(archive) >= set(written))


def test_an_agent_that_dies_before_it_promotes_leaves_nothing_that_harms(
    pair: tuple[Node, Node], archive: Path
) -> None:
    """db2 marks the segments and goes on as a standby; the old primary archives them itself."""
    db1, db2 = pair
    first = write(db1, 1)[0]
    until(lambda: told(db1).last_wal == first)
    (archive / "away").touch()
    written = write(db1, 3)
    all_received(db2, db1)

    offer = unarchived(look(db2), first)
    killed_at(
        "offered-before-promote",
        db2,
        lambda postgres: postgres.promote(60, SystemClock().now() + 60, above=1, unarchived=offer),
    )
    assert look(db2).state is ServerState.STANDBY
    (archive / "away").unlink()
    written += write(db1, 1)  # wakes the archiver, which rests after three failures
    until(lambda: archived(archive) >= set(written))
    all_received(db2, db1)

    db1.postgres.stop(20)
    assert promote(db2, written[-1], above=1) == 2
    later = write(db2, 1)
    until(lambda: archived(archive) >= set(later))


def test_a_rewound_node_offers_nothing_that_its_primary_archived(
    pair: tuple[Node, Node], archive: Path
) -> None:
    """pg_rewind copies the marks, too, and an archive that refuses repeats would get nothing more."""
    db1, db2 = pair
    all_received(db2, db1)
    (archive / "away").touch()
    db2.postgres.follow("")
    until(lambda: not look(db2).streaming)
    write(db1, 2)  # of a line that nobody follows
    db1.postgres.kill()
    db2.postgres.promote(60, SystemClock().now() + 60, above=1)
    written = write(db2, 2)
    db2.postgres.checkpoint()
    with entered(db1.namespace):
        db1.postgres.rewind("db2", lambda _: None)
    marks = {path.name for path in (db1.plan.wal_dir / "archive_status").iterdir()}
    assert {f"{name}.done" for name in written} < marks
    assert not [name for name in marks if name.endswith(".ready")]


def test_a_segment_in_which_a_standby_changed_timelines_is_not_offered(
    pair: tuple[Node, Node], archive: Path
) -> None:
    """PostgreSQL marks what it received of it as complete; an archive that has it whole refuses this one."""
    db1, db2 = pair
    all_received(db2, db1)
    db1.postgres.kill()
    db1.postgres.start_standby("")
    assert promote(db1, "", above=1) == 2
    (fork,) = look(db1).history
    cut = segment_name(1, fork.lsn, SEGMENT)
    assert fork.lsn % SEGMENT, "else no segment is cut"
    written = write(db1, 2)
    all_received(db2, db1)
    assert (db2.plan.wal_dir / f"archive_status/{cut}.done").exists(), "else this shows nothing"
    db1.postgres.kill()

    (archive / cut).write_text("whole")
    assert promote(db2, "", above=2) == 3
    written += write(db2, 1)
    until(lambda: archived(archive) >= set(written))
    assert (archive / cut).read_text() == "whole"
