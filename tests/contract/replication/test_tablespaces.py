"""Tablespaces come along with every copy of a standby, and a folder that is missing for one is named.

Both nodes have them at the same path: db2 sees a folder of its own there, in a mount namespace.
"""

from __future__ import annotations

import os
import shutil
import subprocess
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import TypeVar

import pytest

from failover_agent import killpoints
from failover_agent.errors import AgentError, TablespaceFolderMissing
from tests.contract.namespaces import entered
from tests.contract.postgres_nodes import USER, Node, empty_nodes, look, until

pytestmark = pytest.mark.lab

T = TypeVar("T")


class Died(BaseException):
    """The agent came to the point where it was told to die."""


def die() -> None:
    raise Died


def contents(place: Path | str) -> dict[Path, bytes]:
    return {path: path.read_bytes() for path in Path(place).rglob("*") if path.is_file()}


@dataclass
class Pair:
    db1: Node
    db2: Node
    spaces: Path  # where tablespaces have their folders; each node has its own below this name
    of_db2: Path  # the same as seen by db2, seen by everybody
    thread: ThreadPoolExecutor

    def on_db2(self, step: Callable[[], T]) -> T:
        def there() -> T:
            with entered(self.db2.namespace):
                return step()

        return self.thread.submit(there).result()

    def copy(self) -> None:
        self.on_db2(lambda: self.db2.postgres.clone("db1", lambda _line: None))

    def start(self) -> None:
        self.on_db2(lambda: self.db2.postgres.start_standby("db1"))
        until(lambda: look(self.db2).streaming)

    def rows(self) -> list[tuple[int]]:
        """Of the table in the tablespace, as the standby has them on its disk."""
        found: list[tuple[int]] = self.db2.sql("SELECT count(*) FROM far")
        return found


def folder(path: Path) -> None:
    path.mkdir()
    shutil.chown(path, USER, USER)


def pair_with_spaces(db1: Node, db2: Node, thread: ThreadPoolExecutor) -> Pair:
    """With an empty folder `fast` on each."""
    place = db1.plan.data_dir.parents[2]
    spaces, of_db2 = place / "spaces", place / "spaces-of-db2"
    for path in (spaces, of_db2, spaces / "fast", of_db2 / "fast"):
        folder(path)

    def see_its_own() -> None:
        os.unshare(os.CLONE_NEWNS)
        subprocess.run(("mount", "--make-rprivate", "/"), check=True)
        subprocess.run(("mount", "--bind", of_db2, spaces), check=True)

    thread.submit(see_its_own).result()
    return Pair(db1, db2, spaces, of_db2, thread)


def fill(pair: Pair) -> None:
    pair.db1.sql(f"CREATE TABLESPACE fast LOCATION '{pair.spaces}/fast'")
    pair.db1.sql("CREATE TABLE far TABLESPACE fast AS SELECT generate_series(1, 1000) n")


@contextmanager
def primary_with_tablespace() -> Iterator[Pair]:
    """db1 runs, with a table in a tablespace; db2 has no data yet."""
    with empty_nodes() as (db1, db2), ThreadPoolExecutor(1) as thread:
        made = pair_with_spaces(db1, db2, thread)
        db1.postgres.init(lambda _line: None)
        db1.postgres.start_primary()
        fill(made)
        yield made


@pytest.fixture(scope="module")
def pair() -> Iterator[Pair]:
    with primary_with_tablespace() as made:
        yield made


def whole(pair: Pair) -> bool:
    """One tablespace in its place, and the data directory links to the location that the primary names."""
    links = [link.readlink() for link in (pair.db2.plan.data_dir / "pg_tblspc").iterdir()]
    copies = list(pair.of_db2.glob("fast/primacy-clone-*"))
    return links == [pair.spaces / "fast"] and len(list(pair.of_db2.glob("fast/PG_*"))) == 1 and not copies


def test_every_copy_brings_them_along_and_keeps_the_old_ones(pair: Pair) -> None:
    for copies in range(3):
        pair.copy()
        assert whole(pair)
        kept = sorted(pair.db2.plan.data_dir.parent.glob("main.kept-*"))
        assert len(kept) == copies
        # What is kept is whole, too: each old data directory links to the tablespace that was its own.
        leads = {str(link.readlink()) for old in kept for link in (old / "pg_tblspc").iterdir()}
        assert len(leads) == copies
        seen = [Path(lead.replace(str(pair.spaces), str(pair.of_db2))) for lead in leads]
        assert all(list(path.glob("PG_*")) for path in seen)
        pair.start()
        assert pair.rows() == [(1000,)]
        pair.db2.postgres.stop(10)


@pytest.mark.parametrize(
    "point",
    [
        "copied-before-place",
        "aside-before-place",
        "placed-before-tablespaces",
        "tablespace-aside-before-place",
        "tablespace-placed-before-link",
    ],
)
def test_an_agent_that_dies_while_they_take_their_places_leaves_whole_data(pair: Pair, point: str) -> None:
    pair.copy()
    killpoints.arm(point, die)
    with pytest.raises(Died):
        pair.copy()

    if point == "aside-before-place":  # nothing has its place: the agent copies anew
        pair.copy()
    pair.start()

    assert whole(pair) or point == "copied-before-place"
    assert pair.rows() == [(1000,)]
    pair.db2.postgres.stop(10)


def test_a_folder_that_is_missing_is_named_and_nothing_is_changed(pair: Pair) -> None:
    pair.copy()
    pair.start()
    folder(pair.spaces / "late")

    pair.db1.sql(f"CREATE TABLESPACE late LOCATION '{pair.spaces}/late'")

    until(lambda: not pair.db2.unit.processes())  # PostgreSQL ends where it replays this
    with pytest.raises(TablespaceFolderMissing) as missing:
        pair.on_db2(lambda: pair.db2.postgres.verify_upstream("db1"))
    assert str(pair.spaces / "late") in missing.value.object
    with pytest.raises(TablespaceFolderMissing):
        pair.copy()

    folder(pair.of_db2 / "late")
    pair.on_db2(lambda: pair.db2.postgres.verify_upstream("db1"))
    pair.start()
    assert pair.rows() == [(1000,)]


def test_a_copy_that_fails_says_why(pair: Pair) -> None:
    """pg_basebackup's last line is about tidying up."""
    (pair.db1.plan.data_dir / "unreadable").touch(mode=0o600)  # it belongs to root

    with pytest.raises(AgentError) as failed:
        pair.copy()

    assert "unreadable" in str(failed.value)
    assert list(pair.db2.plan.data_dir.parent.glob("main.clone-*")) == [], "the unfinished copy is removed"
