"""Rewinds, clones and going back, while a tablespace's location holds two versions.

Each node has its own location for the tablespace, and is reached through its Unix socket.
"""

from __future__ import annotations

import contextlib
import itertools
import json
import os
import shutil
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from failover_agent import killpoints
from failover_agent.adapters.postgres.access import session
from failover_agent.adapters.postgres.data_dir import abandoned_data, tablespaces
from failover_agent.adapters.postgres.rebuild import rewind
from failover_agent.adapters.postgres.server import settings
from failover_agent.adapters.postgres.upgrade import discard, prepare
from failover_agent.errors import UpgradeFailed
from primacy_base.common.programs import Finished
from primacy_base.hosts import switch_version
from tests.contract.replication.test_tablespaces import Died, contents, die, folder
from tests.contract.upgrade.linked_nodes import Node, clone, create, node, stop_both
from tests.contract.upgrade.test_linking import ROWS, quiet, switch_both

pytestmark = [pytest.mark.lab, pytest.mark.slow]


def location(one: Node) -> Path:
    return one.place / "fast"


def names(one: Node) -> list[str]:
    return sorted(path.name[:5] if path.name[:3] == "PG_" else path.name for path in location(one).iterdir())


@contextlib.contextmanager
def with_tablespace() -> Iterator[Node]:
    with node(17, 18) as primary:
        folder(location(primary))
        create(primary, "--wal-segsize=1")
        primary.sql(
            f"CREATE TABLESPACE fast LOCATION '{location(primary)}';"
            " CREATE TABLE t TABLESPACE fast AS SELECT generate_series(1, 1000) n"
        )
        prepare(primary.plan, primary.prepared)
        yield primary


def copy(standby: Node, primary: Node) -> None:
    """Clone as the agent does, which replaces only the running version's part of the location."""
    place = location(standby) / "primacy-clone-1"
    primary.run(
        "pg_basebackup", "-Nc", "fast", "-D", str(standby.plan.data_dir), f"-T{location(primary)}={place}"
    )
    tablespaces.settle(standby.plan)
    settings.put_standby_signal(standby.plan)
    standby.follow(primary)


def record_switch(one: Node) -> None:
    (one.plan.state_dir / "upgrade/old.json").write_text(json.dumps({str(one.plan.data_dir): 17}))


def fail_over_and_rewind(old: Node, new: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    """The rows are written before the last common checkpoint, so replay cannot repair them."""
    old.sql("INSERT INTO t SELECT generate_series(1001, 3000); VACUUM FREEZE t; CHECKPOINT; CHECKPOINT")
    new.catch_up(old)
    new.ctl("promote")
    new.sql("CHECKPOINT")
    old.sql("CREATE TABLE lost ()")
    old.ctl("stop")
    monkeypatch.setattr(session, "elsewhere", lambda *_: f"host={new.place} user=postgres")
    monkeypatch.setattr(settings, "write_passfile", lambda _plan: None)
    rewind.rewind(old.plan, "db1", quiet)
    old.follow(new)


def upgrade_holding_back(primary, held) -> None:
    """Clone `held` from the primary, stop both, and upgrade only the primary."""
    folder(location(held))
    copy(held, primary)
    stop_both(primary, held)
    primary.port.upgrade(quiet)
    primary.port.switch()


def test_a_linked_node_is_rewound_from_one_that_was_held_back(monkeypatch: pytest.MonkeyPatch) -> None:
    """Both versions lie side by side in each location, as they do until PostgreSQL is next started."""
    with with_tablespace() as primary, node(17, 18) as held:
        upgrade_holding_back(primary, held)
        primary.upgraded.start_primary()
        copy(held.upgraded, primary.upgraded)
        assert names(primary) == names(held) == ["PG_17", "PG_18"]

        fail_over_and_rewind(primary.upgraded, held.upgraded, monkeypatch)

        assert primary.upgraded.sql(ROWS) == "3000|4501500"
        assert names(primary) == ["PG_17", "PG_18"]

        # The old data of a node that was cloned stays usable wherever its tablespace is.
        held.upgraded.ctl("stop")
        record_switch(held)
        tablespaces.hide_old_versions(held.plan)
        assert names(held) == ["PG_17", "PG_18"], "a node that runs the old version keeps it in place"
        killpoints.arm("old-tablespace-before-link", die)
        with pytest.raises(Died):
            tablespaces.hide_old_versions(held.upgraded.plan)
        for _again in range(2):
            tablespaces.hide_old_versions(held.upgraded.plan)
        assert names(held) == ["PG_18", "pgsql_tmp.primacy-17"]
        held.start_primary()
        assert held.sql(ROWS) == "1000|500500"


class Host:
    """The files with which the playbook switches a node's version."""

    def __init__(self, one: Node) -> None:
        self.one, self.root = one, one.place
        self.node = switch_version.Node(self.root, lambda *_: Finished(0, "{}", ""))
        self._write(self.root, 17)

    def _write(self, below: Path, version: int) -> None:
        path = below / switch_version.AGENT_CONFIG
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(f"postgres:\n  version: {version}\n  data_dir: /{version}/main\n")

    def stage(self, version: int) -> None:
        self.node.begin()
        self._write(self.root / "var/lib/failover-agent/upgrade/files", version)
        self.node.plan({"hold_back": False})

    def switch(self) -> None:
        self.stage(18)
        self.node.permit()
        self.node.switch()


def test_a_rewind_between_linked_nodes_does_not_copy_the_old_version(monkeypatch: pytest.MonkeyPatch) -> None:
    with with_tablespace() as primary, node(17, 18) as standby:
        clone(standby, primary, f"-T{location(primary)}={location(standby)}")
        stop_both(primary, standby)
        primary.port.upgrade(quiet)
        standby.port.link(primary.port.bundle(), quiet)
        old, new = switch_both(primary, standby)
        for one in (primary, standby):
            record_switch(one)
            tablespaces.hide_old_versions(one.upgraded.plan)
        fetched, settle = [], tablespaces.settle

        def look_and_settle(plan: object) -> None:
            fetched.extend(path.name[:5] for path in location(old).glob("primacy-rewind-*/*"))
            settle(plan)

        monkeypatch.setattr(tablespaces, "settle", look_and_settle)

        fail_over_and_rewind(old, new, monkeypatch)

        assert fetched == ["PG_18"]
        assert names(old) == ["PG_18", "pgsql_tmp.primacy-17"]
        host = Host(primary)
        host.switch()
        host.node.remove_old()
        assert names(old) == ["PG_18"]
        assert old.sql(ROWS) == "3000|4501500"


def go_back_with_crashes(host: Host, monkeypatch: pytest.MonkeyPatch) -> None:
    """Crash after each step that is made durable, until going back has nothing left to move."""
    host.stage(17)
    for survived in itertools.count():
        calls = itertools.count()
        with monkeypatch.context() as disk, contextlib.suppress(Died):
            disk.setattr(os, "fsync", lambda _, calls=calls, last=survived // 2: next(calls) < last or die())
            disk.setattr(switch_version.time, "strftime", lambda *_, now=survived: f"T{now}")
            host.node.go_back()
            break


def test_data_kept_by_a_rollback_survives_another_upgrade_and_a_clone(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    with with_tablespace() as primary, node(17, 18) as held:
        upgrade_holding_back(primary, held)
        host = Host(primary)
        host.switch()
        primary.upgraded.start_primary()
        primary.upgraded.sql("INSERT INTO t VALUES (-1)")
        primary.upgraded.ctl("stop")

        go_back_with_crashes(host, monkeypatch)

        held.start_primary()
        abandoned_data.discard(primary.plan, "db1", half_restored=False)
        copy(primary, held)
        held.ctl("stop")
        primary.ctl("promote")
        prepare(primary.plan, primary.prepared)
        primary.ctl("stop")
        primary.port.upgrade(quiet)
        (kept,) = primary.place.glob("18/main.abandoned-*")
        # An earlier commit kept such a directory under this name, with links to the live location.
        earlier = shutil.copytree(primary.prepared.data_dir, f"{kept.parent}/main.abandoned-1", symlinks=True)
        before = contents(location(primary)), contents(earlier)
        monkeypatch.setattr(session, "elsewhere", lambda *_: f"host={held.place} user=postgres")
        held.start_primary()

        abandoned_data.discard(primary.upgraded.plan, "db1", half_restored=False)

        assert (contents(location(primary)), contents(earlier)) == before
        looked_at = replace(primary.upgraded, plan=replace(primary.upgraded.plan, data_dir=kept))
        looked_at.start_primary()
        try:
            assert looked_at.sql(ROWS) == "1001|500499"
        finally:
            looked_at.ctl("stop")


@pytest.mark.parametrize("tables", [[], ["1"]])
def test_another_servers_tablespace_of_the_new_version_is_refused_and_never_removed(
    tables: list[str],
) -> None:
    with with_tablespace() as primary:
        theirs = location(primary) / "PG_18_202506291"
        folder(theirs)
        for name in tables:
            (theirs / name).touch()
        primary.ctl("stop")

        with pytest.raises(UpgradeFailed, match="PG_18_"):
            primary.port.upgrade(quiet)
        primary.port.undo()
        discard(primary.plan)

        assert [path.name for path in theirs.iterdir()] == tables
