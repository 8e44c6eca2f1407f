"""A primary or an archive that fails for a while causes no clone, and skips no check."""

from __future__ import annotations

import contextlib
import os
import signal
from collections.abc import Iterator

import psycopg
import pytest

from failover_agent.adapters.postgres.access import source
from failover_agent.adapters.postgres.data_dir.interrupted import is_half_rewound
from failover_agent.adapters.postgres.rebuild import initdb_and_clone, needed_wal, space, transfer
from failover_agent.errors import ArchiveUnavailable, PostgresFailed, RewindPostponed, SourceUnavailable
from tests.contract.namespaces import entered
from tests.contract.postgres_nodes import USER, Node, empty_nodes, until
from tests.contract.replication.test_lasting_failures import setting
from tests.contract.replication.test_postgres import bootstrap, caught_up, clone, promote, quiet

pytestmark = pytest.mark.lab

Pair = tuple[Node, Node]


@pytest.fixture(scope="module")
def pair() -> Iterator[Pair]:
    """db1 is stopped and has diverged from the primary db2. The last test rewinds it."""
    with empty_nodes() as (db1, db2):
        bootstrap(db1)
        clone(db1, db2)
        promote(db2)
        db2.sql("CHECKPOINT")
        db1.sql("INSERT INTO t VALUES (1)")
        db1.unit.kill(5)
        yield db1, db2


@contextlib.contextmanager
def connections_used_up(node: Node) -> Iterator[None]:
    """Leave only the connections that are reserved for superusers."""
    where = {"host": str(node.plan.socket_dir), "user": USER}
    with contextlib.ExitStack() as sessions:
        for _ in range(27):
            sessions.enter_context(psycopg.connect(**where))
        yield
    until(lambda: node.sql("SELECT sum(numbackends) < 5 FROM pg_stat_database") == [(True,)])


def kept_wal(node: Node) -> list[object]:
    return list(node.plan.data_dir.parent.glob("diverged/*"))


@pytest.mark.parametrize(
    ("line", "remedy"),
    [("shared_preload_libraries = 'absent'", "package"), ("work_mem = 'much'", "Correct the setting")],
)
def test_a_crash_recovery_that_its_host_prevents_is_postponed(pair: Pair, line: str, remedy: str) -> None:
    db1, _db2 = pair
    if line.startswith("shared_preload_libraries") and db1.plan.version < 15:
        pytest.skip("single-user mode loads these libraries only from PostgreSQL 15 on")
    with setting(db1, line), entered(db1.namespace), pytest.raises(RewindPostponed) as failure:
        db1.postgres.rewind("db2", quiet)

    assert remedy in failure.value.hint
    assert (db1.plan.data_dir / "standby.signal").exists()


@pytest.mark.parametrize(
    ("state", "message", "passes"),
    [
        ("53200", "out of memory", True),
        ("53000", "could not open directory: Too many open files in system", True),
        ("53400", "temporary file size exceeds temp_file_limit", False),
    ],
)
def test_an_overloaded_source_is_awaited(pair: Pair, state: str, message: str, passes: bool) -> None:
    db1, _db2 = pair
    with (
        entered(db1.namespace),
        pytest.raises(PostgresFailed) as failure,
        source.connected(db1.plan, "db2", "size") as server,
    ):
        server.rows(f"DO $$BEGIN RAISE '{message}' USING ERRCODE = '{state}'; END$$")

    assert isinstance(failure.value, SourceUnavailable) is passes
    assert source.is_passing(f"could not fetch file list: ERROR:  {message}") is passes


@pytest.mark.parametrize("step", ["recovering", "looking for the fork", "reading what was kept"])
def test_used_up_connections_postpone_a_rewind_at_every_step(pair: Pair, step: str) -> None:
    db1, db2 = pair
    with contextlib.ExitStack() as fault, entered(db1.namespace):

        def fill_up(progress: str) -> None:
            if progress.endswith(step):
                fault.enter_context(connections_used_up(db2))

        with pytest.raises(RewindPostponed, match="connection slots"):
            db1.postgres.rewind("db2", fill_up)

    assert not is_half_rewound(db1.plan)
    assert kept_wal(db1) == []


def test_used_up_connections_skip_neither_the_check_for_space_nor_the_backup(pair: Pair) -> None:
    db1, db2 = pair
    with connections_used_up(db2), entered(db1.namespace):
        with pytest.raises(SourceUnavailable):
            db1.postgres.require_room("db2")
        with pytest.raises(SourceUnavailable):
            db1.postgres.copies(always=True).take("db2", quiet)
        with pytest.raises(SourceUnavailable):
            db1.postgres.discard_abandoned("db2", half_restored=False)


def test_a_failing_archive_is_told_from_one_that_lacks_the_wal(pair: Pair, monkeypatch) -> None:
    db1, _db2 = pair
    monkeypatch.setattr(needed_wal, "RETRY_S", 0.0)
    needed = needed_wal.NeededWal(db1.plan, "db2", 1, 1, (), 16 << 20)
    settings = db1.plan.config_file.read_text()

    for status, kind in ((49, ArchiveUnavailable), (1, PostgresFailed)):
        db1.plan.config_file.write_text(f"{settings}restore_command = 'exit {status}'\n")
        with pytest.raises(PostgresFailed) as failure:
            needed.require_archived(needed.segment_at(1))
        assert type(failure.value) is kind
    db1.plan.config_file.write_text(settings)


def test_the_size_of_a_clone_leaves_out_unlogged_tables_in_any_batch(pair: Pair, monkeypatch) -> None:
    db1, db2 = pair
    monkeypatch.setattr(space, "BATCH_FILES", 7)

    def size() -> int:
        with entered(db1.namespace):
            return space.sizes_on(db1.plan, "db2")[db1.plan.data_dir.parent]

    before = size()
    db2.sql("CREATE UNLOGGED TABLE quick AS SELECT generate_series(1, 100000) i")
    assert size() - before < space.MIB
    db2.sql("CREATE TABLE logged AS TABLE quick")
    assert size() - before > 3 * space.MIB


def test_a_clone_whose_source_hangs_is_ended_and_removed(pair: Pair, monkeypatch) -> None:
    db1, db2 = pair
    monkeypatch.setattr(transfer, "STALL_S", 3.0)
    monkeypatch.setattr(initdb_and_clone.tablespaces, "copy_options", lambda *_: ["--max-rate=1M"])
    stopped: list[int] = []

    def hang(progress: str) -> None:
        if "%" in progress and not stopped:
            stopped.extend(pid for (pid,) in db2.sql("SELECT pid FROM pg_stat_progress_basebackup"))
            os.kill(stopped[0], signal.SIGSTOP)

    try:
        with entered(db1.namespace), pytest.raises(PostgresFailed, match="no progress"):
            db1.postgres.clone("db2", hang)
    finally:
        for pid in stopped:
            os.kill(pid, signal.SIGCONT)

    assert list(db1.plan.data_dir.parent.glob("main.clone-*")) == []


def test_the_rewind_succeeds_once_the_primary_has_connections_again(pair: Pair) -> None:
    db1, db2 = pair
    with entered(db1.namespace):
        result = db1.postgres.rewind("db2", quiet)
    db1.postgres.start_standby("db2")

    until(lambda: caught_up(db1, db2))
    assert result["lost"]["tables"] == [{"table": "postgres.public.t", "rows": 1}]
    assert len(kept_wal(db1)) == 1
