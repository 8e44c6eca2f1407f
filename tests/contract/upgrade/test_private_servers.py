"""The servers that pg_upgrade starts on a real primary."""

from __future__ import annotations

import contextlib
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from failover_agent.adapters.postgres.upgrade import prepare
from failover_agent.adapters.postgres.upgrade.tools import PORT
from failover_agent.adapters.postgres.upgrade.workspace import Workspace
from failover_agent.errors import UpgradeFailed
from tests.contract.upgrade.linked_nodes import Node, create, node

pytestmark = [pytest.mark.lab, pytest.mark.slow]


@pytest.fixture
def primary() -> Iterator[Node]:
    with node(17, 18) as made:
        create(made)
        prepare(made.plan, made.prepared)
        yield made


def test_the_new_server_has_alter_systems_settings_and_is_the_first_to_be_killed(primary: Node) -> None:
    """The new control file records the limits with which the schema was restored."""
    scores = set()

    def look(_step: str) -> None:
        with contextlib.suppress(OSError, IndexError):
            pid = (primary.prepared.data_dir / "postmaster.pid").read_text().split()[0]
            scores.add(Path(f"/proc/{pid}/oom_score_adj").read_text().strip())

    primary.sql("ALTER SYSTEM SET max_locks_per_transaction = 77")
    primary.ctl("stop")

    primary.port.upgrade(look)

    assert primary.upgraded.control("max_locks_per_xact setting") == "77"
    assert "1000" in scores


def test_the_lock_file_of_a_server_killed_after_its_last_checkpoint_is_no_obstacle(primary: Node) -> None:
    lock = primary.plan.data_dir / "postmaster.pid"
    Workspace(primary.plan).remove_stale_locks()
    rest = lock.read_text().partition("\n")[2]  # a running server keeps it
    primary.ctl("stop")
    lock.write_text(f"{2**31 - 1}\n{rest}")
    shutil.chown(lock, "postgres")

    assert primary.port.upgrade(print)


def test_a_lock_file_that_a_power_loss_left_empty_is_no_obstacle(primary: Node) -> None:
    primary.ctl("stop")
    lock = Workspace(primary.plan).path / f".s.PGSQL.{PORT}.lock"
    lock.touch()
    shutil.chown(lock, "postgres")

    assert primary.port.upgrade(print)


def test_a_write_during_pg_upgrade_is_prevented_or_fails_the_upgrade(primary: Node) -> None:
    primary.sql("""
        CREATE TABLE logins (n int);
        CREATE FUNCTION count_login() RETURNS event_trigger LANGUAGE plpgsql
            AS 'BEGIN INSERT INTO public.logins VALUES (1); END';
        CREATE EVENT TRIGGER counted ON login EXECUTE FUNCTION count_login();
    """)
    primary.ctl("stop")
    primary.port.upgrade(print)
    primary.port.undo()
    primary.start_primary()
    primary.sql("ALTER DATABASE postgres SET event_triggers = on")
    primary.ctl("stop")

    with pytest.raises(UpgradeFailed) as refused:
        primary.port.upgrade(print)

    assert "transaction ID" in refused.value.object
