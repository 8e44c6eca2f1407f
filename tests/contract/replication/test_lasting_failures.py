"""A failure that lasts gets a remedy, unless a clone would not help or not fit."""

from __future__ import annotations

import contextlib
import shutil
from collections.abc import Iterator

import pytest

from failover_agent.adapters.postgres.rebuild import space
from failover_agent.adapters.postgres.server import control
from failover_agent.core.replication import copying
from failover_agent.errors import (
    ArchiveUnavailable,
    NoRoomForClone,
    PostgresFailed,
    RewindNotBegun,
    RewindPostponed,
    SourceUnavailable,
)
from tests.contract.namespaces import entered
from tests.contract.postgres_nodes import Node, empty_nodes, look, until
from tests.contract.replication.test_postgres import bootstrap, caught_up, clone, quiet

pytestmark = pytest.mark.lab

Pair = tuple[Node, Node]


@pytest.fixture(scope="module")
def pair() -> Iterator[Pair]:
    """db2 is a standby of db1."""
    with empty_nodes() as (db1, db2):
        bootstrap(db1)
        clone(db1, db2)
        yield db1, db2


@pytest.fixture
def impatient(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(copying, "MOST_PATIENCE_S", 0.0)


@pytest.fixture
def without_rewinder(pair: Pair) -> Iterator[None]:
    db1, db2 = pair
    db2.postgres.stop(10)
    db1.sql("ALTER ROLE rewinder NOLOGIN")
    yield
    db1.sql("ALTER ROLE rewinder LOGIN")
    with entered(db2.namespace):
        db2.postgres.require_room("db1")


@pytest.mark.usefixtures("without_rewinder")
def test_a_new_refusal_of_the_rewind_role_is_awaited(pair: Pair) -> None:
    _db1, db2 = pair
    with entered(db2.namespace), pytest.raises(SourceUnavailable):
        db2.postgres.clone("db1", quiet)


@pytest.mark.usefixtures("without_rewinder", "impatient")
def test_a_lasting_refusal_counts_only_if_a_clone_could_log_in(pair: Pair) -> None:
    db1, db2 = pair
    db1.sql("ALTER ROLE replicator NOLOGIN")
    try:
        with entered(db2.namespace), pytest.raises(RewindPostponed):
            db2.postgres.rewind("db1", quiet)
    finally:
        db1.sql("ALTER ROLE replicator LOGIN")


@pytest.mark.usefixtures("without_rewinder", "impatient")
def test_a_lasting_refusal_of_the_rewind_role_leads_to_a_clone_that_fits(pair: Pair, monkeypatch) -> None:
    db1, db2 = pair
    with entered(db2.namespace):
        with pytest.raises(RewindNotBegun) as failure:
            db2.postgres.rewind("db1", quiet)
        assert not isinstance(failure.value, RewindPostponed)

        with monkeypatch.context() as small:
            usage = shutil.disk_usage("/")._replace(free=space.WAL_BYTES + 5 * space.MIB)
            small.setattr(shutil, "disk_usage", lambda _: usage)
            with pytest.raises(NoRoomForClone):
                db2.postgres.clone("db1", quiet)

        db2.postgres.clone("db1", quiet)
    db2.postgres.start_standby("db1")

    until(lambda: caught_up(db2, db1))


@pytest.mark.parametrize(
    ("command", "segments", "is_lost"),
    [
        ("", 2, True),
        ("exit 1", 2, True),
        ("exit 49", 2, False),
        ("true", 2, False),
        ("test %f = 000000010000000000000005", 2, True),
        ("test %f = 000000010000000000000005", 1, False),
    ],
)
def test_wal_is_lost_only_if_the_archive_says_so(
    pair: Pair, command: str, segments: int, is_lost: bool
) -> None:
    _db1, db2 = pair
    missing = copying.MissingWal((5 << 24) + 100, (5 + segments) << 24, 1, ())
    expected = contextlib.nullcontext() if is_lost else pytest.raises(ArchiveUnavailable)

    with setting(db2, f"restore_command = '{command}'"), expected:
        db2.postgres.confirm_wal_lost("db1", missing)


@contextlib.contextmanager
def setting(node: Node, line: str) -> Iterator[None]:
    before = node.plan.config_file.read_text()
    node.plan.config_file.write_text(f"{before}{line}\n")
    try:
        yield
    finally:
        node.plan.config_file.write_text(before)


def fail_to_start(node: Node, monkeypatch: pytest.MonkeyPatch) -> PostgresFailed:
    with monkeypatch.context() as brief:
        brief.setattr(control, "START_STALL_S", 2.0)  # this unit does not notice an exit
        with pytest.raises(PostgresFailed) as failure:
            node.postgres.start_standby("db1")
    return failure.value


@pytest.mark.usefixtures("impatient")
@pytest.mark.parametrize(
    ("line", "remedy"),
    [("shared_preload_libraries = 'absent'", "package"), ("work_mem = 'much'", "Correct the setting")],
)
def test_a_start_that_a_clone_would_not_repair_names_its_remedy(
    pair: Pair, line: str, remedy: str, monkeypatch
) -> None:
    _db1, db2 = pair
    db2.postgres.stop(10)

    with setting(db2, line):
        failures = [fail_to_start(db2, monkeypatch) for _ in range(3)]

    assert remedy in failures[-1].hint
    assert look(db2).damage == ""


@pytest.mark.parametrize(
    "line",
    [
        "log_line_prefix = '%q[%p] %e %h %u@%d %a '",
        "log_line_prefix = '%t:%r:%u@%d:[%p]:'",
        "log_line_prefix = '%t [%p]: user=%u,db=%d,app=%a,client=%h '",
        "log_error_verbosity = verbose",
    ],
)
def test_damage_is_recognized_in_any_format_of_the_log(pair: Pair, line: str, monkeypatch) -> None:
    _db1, db2 = pair
    db2.postgres.stop(10)
    needed = db2.plan.data_dir / "pg_notify"
    aside = needed.rename(needed.with_name("aside"))

    with setting(db2, line):
        failure = fail_to_start(db2, monkeypatch)
    aside.rename(needed)
    db2.postgres._failed_start.forget()

    assert failure.hint.startswith("The data directory is damaged")


def test_a_truncated_commit_log_is_damage(pair: Pair, monkeypatch) -> None:
    _db1, db2 = pair
    db2.postgres.stop(10)
    log = db2.plan.data_dir / "pg_xact/0000"
    content = log.read_bytes()
    log.write_bytes(b"")

    failure = fail_to_start(db2, monkeypatch)
    log.write_bytes(content)
    db2.postgres._failed_start.forget()

    assert failure.hint.startswith("The data directory is damaged")


@pytest.mark.usefixtures("impatient")
def test_a_missing_file_is_damage_once_it_has_lasted_and_until_a_clone(pair: Pair, monkeypatch) -> None:
    db1, db2 = pair
    db2.postgres.stop(10)
    shutil.rmtree(db2.plan.data_dir / "pg_notify")

    for _ in range(3):
        assert look(db2).damage == ""
        fail_to_start(db2, monkeypatch)
    assert "pg_notify" in look(db2).damage

    with entered(db2.namespace):
        db2.postgres.clone("db1", quiet)
    assert look(db2).damage == ""
    db2.postgres.start_standby("db1")
    until(lambda: caught_up(db2, db1))


@pytest.mark.usefixtures("impatient")
def test_a_server_that_crashes_at_damage_after_each_start_is_cloned(pair: Pair) -> None:
    _db1, db2 = pair

    def crash() -> None:
        db2.unit.kill(10)
        with (db2.plan.data_dir.parent / "log").open("a") as log:
            log.write("PANIC:  WAL contains references to invalid pages\n")

    for _ in range(2):
        crash()
        db2.postgres.start_standby("db1")
    crash()

    with pytest.raises(PostgresFailed):
        db2.postgres.start_standby("db1")
    assert "invalid pages" in look(db2).damage
