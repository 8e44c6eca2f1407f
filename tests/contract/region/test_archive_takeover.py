"""A takeover replays the partner's archive without the peering, and only along its newest timeline (X9).

Real agents, PostgreSQL and pgBackRest, with the roles' commands. The repositories are directories.
"""

from __future__ import annotations

import shutil
import socket
import subprocess
from collections.abc import Callable
from datetime import datetime

import pytest

from failover_agent.adapters import wal_batch
from primacy.node.control_client import ControlClient
from primacy.node.primary_change import PrimaryChange
from primacy_base.inventory.derived import backup_commands
from tests.contract.archived_server import as_postgres
from tests.contract.backup.test_archiving import behind
from tests.contract.failover.test_agents import World, _writable, world
from tests.contract.namespaces import entered
from tests.contract.postgres_nodes import USER, until
from tests.contract.region.test_pair_of_agents import CLUSTERS, CUT, attach, nft_in_west, order, rows, streams

__all__ = ["world"]
pytestmark = [pytest.mark.lab, pytest.mark.slow]


def configure(world: World, name: str, stanza: str, host: str, repository: str = "") -> None:
    plan, home = world.nodes[host].plan, world.place / "pgbackrest"
    (world.place / f"{name}.conf").write_text(
        f"[global]\n{repository or f'repo1-path={home}/{stanza}'}\nlock-path={home}/lock\n"
        f"log-level-file=off\ncompress-type=zst\n"
        f"[{stanza}]\npg1-path={plan.data_dir}\npg1-socket-path={plan.socket_dir}\n"
    )


@pytest.fixture
def cut(world: World) -> World:
    """East writes and archives, and west has row 1, when the peering is cut."""
    (world.place / "pgbackrest").mkdir()
    shutil.chown(world.place / "pgbackrest", USER)
    for host, other in (("db1", "db2"), ("db2", "db1")):
        own, partner, plan = CLUSTERS[host], CLUSTERS[other], world.nodes[host].plan
        configure(world, own, own, host)
        configure(world, f"{own}-partner", partner, host)
        with plan.config_file.open("a") as config:
            config.write("archive_mode=on\nwal_retrieve_retry_interval=500ms\n")
            for what, command in backup_commands(own, {"stanza": partner}).items():
                text = command.replace(f"--stanza={own}", f"--config={world.place}/{own}.conf --stanza={own}")
                text = text.replace("/etc/pgbackrest-partner.conf", f"{world.place}/{own}-partner.conf")
                listener = plan.socket_dir / ".failover-agent"
                config.write(f"{what}_command={behind(what, world.place, text, listener)}\n")

    shutil.copy(wal_batch.__file__, world.place / "program/failover_agent/adapters")  # for a backlog
    attach(world)
    as_postgres("pgbackrest", f"--config={world.place}/east.conf", "--stanza=east", "stanza-create")
    until(lambda: rows(world, "db2") == [1])
    nft_in_west(world, CUT)
    until(
        lambda: world.nodes["db2"].sql("SELECT 1 FROM pg_stat_wal_receiver WHERE status = 'streaming'") == []
    )
    return world


def insert(world: World, number: int) -> tuple[datetime, datetime]:
    """Commit a row in east. Returns the times before and after."""
    east = world.nodes["db1"]
    [(before,)] = east.sql(f"INSERT INTO t VALUES ({number:d}) RETURNING now()")  # noqa: S608  # a number
    [(after,)] = east.sql("SELECT now()")
    return before, after


def archive(world: World) -> None:
    [(name,)] = world.nodes["db1"].sql("SELECT pg_walfile_name(pg_switch_wal())")
    until(lambda: list(world.place.glob(f"pgbackrest/east/archive/east/*/*/{name}-*.zst")), 90)


def restart_east(world: World, meanwhile: Callable[[], object] = lambda: None) -> None:
    world.lose_power("db1")
    meanwhile()
    world.start("db1")
    until(lambda: _writable(world.nodes["db1"]), 90)


def command(world: World, step: str, **words: object):
    control = ControlClient(world.nodes["db2"].plan.run_dir / "control.sock")
    return PrimaryChange(control, print).change("region", {"step": step, **words})


@pytest.mark.parametrize("is_new_timeline_archived", [True, False])
def test_a_takeover_keeps_what_was_archived_but_nothing_abandoned(
    cut: World, is_new_timeline_archived
) -> None:
    data, lagging = cut.nodes["db1"].plan.data_dir, cut.place / "lagging"
    insert(cut, 2)
    archive(cut)
    last = insert(cut, 3)
    subprocess.run(("cp", "-a", data, lagging), check=True)
    insert(cut, 666)
    archive(cut)

    def lose_the_last_row() -> None:  # as an async failover or an in-place restore does
        shutil.rmtree(data)
        lagging.rename(data)

    restart_east(cut, lose_the_last_row)
    until(lambda: list(cut.place.glob("pgbackrest/east/archive/east/*/00000003.history")), 90)
    if is_new_timeline_archived:
        last = insert(cut, 4)
        archive(cut)
    insert(cut, 5)
    cut.lose_power("db1")

    shown = order(cut, "db2", "takeover")["loss"]
    assert rows(cut, "db2") == [1], "a preview replays nothing"
    command(cut, "takeover", accept_loss=True)

    assert rows(cut, "db2") == ([1, 2, 3, 4] if is_new_timeline_archived else [1, 2, 3])
    assert (shown["archive"]["state"], shown["bytes"], shown["last_commit_is_exact"]) == (
        "readable",
        None,
        True,
    )
    assert last[0] <= datetime.fromisoformat(shown["last_commit_at"]) <= last[1]
    real = order(cut, "db2", "takeover", loss=shown, highest_timeline=1)["loss"]
    same = ("timeline", "lsn", "last_commit_at")
    assert ([real[key] for key in same], real["archive_left_out"]) == ([shown[key] for key in same], "")

    # As the backup service would: the rewind asks this archive too for WAL.
    as_postgres("pgbackrest", f"--config={cut.place}/west.conf", "--stanza=west", "stanza-create")
    cut.nodes["db2"].sql("INSERT INTO t VALUES (6)")
    nft_in_west(cut, "delete table inet cut")
    cut.start("db1")
    until(lambda: streams(cut, "db2") and rows(cut, "db1") == rows(cut, "db2"), 120)


def test_a_detach_replays_more_than_it_downloads_at_once_despite_a_paused_replay(cut: World) -> None:
    for number in range(2, 21):
        insert(cut, number)
        cut.nodes["db1"].sql("SELECT pg_switch_wal()")
    insert(cut, 21)
    archive(cut)
    cut.lose_power("db1")
    cut.nodes["db2"].sql("SELECT pg_wal_replay_pause()")

    outcome = command(cut, "detach", partner_is_gone=True)

    assert (rows(cut, "db2"), outcome["archive_left_out"]) == (list(range(1, 22)), "")
    until(lambda: not list(cut.nodes["db2"].plan.data_dir.glob("base/pgsql_tmp/*/*")))


def test_a_takeover_does_not_wait_for_an_s3_that_hangs(cut: World) -> None:
    insert(cut, 2)
    archive(cut)
    cut.lose_power("db1")
    with entered(cut.nodes["db2"].namespace):
        silent = socket.create_server(("127.0.0.1", 0))
    settings = {"type": "s3", "s3-endpoint": "127.0.0.1", "storage-port": silent.getsockname()[1]}
    settings |= {
        "s3-uri-style": "path",
        "s3-bucket": "b",
        "s3-region": "r",
        "s3-key": "k",
        "s3-key-secret": "s",
    }
    configure(cut, "west-partner", "east", "db2", "\n".join(f"repo1-{k}={v}" for k, v in settings.items()))

    with silent:
        shown = order(cut, "db2", "takeover")["loss"]
        outcome = order(cut, "db2", "takeover", accept_loss=True)

    assert (shown["archive"]["state"], shown["bytes"]) == ("unreachable", None)
    assert (rows(cut, "db2"), bool(outcome["loss"]["archive_left_out"])) == ([1], True)
