"""Real agents over a real archive: what a lost primary had not archived is there after each failover (N8)."""

from __future__ import annotations

import contextlib
import shutil
from pathlib import Path

import pytest
import yaml

from primacy.node.control_client import ControlClient
from tests.contract.failover.test_agents import World, _writable, handed_over, world
from tests.contract.postgres_nodes import SOON_S, USER, all_received, until

from .test_archive_gaps import COMMAND, archived, write
from .test_archiving import behind

__all__ = ["world"]

pytestmark = [pytest.mark.lab, pytest.mark.slow]


def archive_of(world: World) -> Path:
    """Both nodes archive to it, behind their agents."""
    archive = world.place / "archive"
    archive.mkdir()
    shutil.chown(archive, USER)
    for name, node in world.nodes.items():
        listener = node.plan.socket_dir / ".failover-agent"
        with node.plan.config_file.open("a") as config:
            command = behind("archive", world.place, COMMAND.format(archive), listener)
            config.write(f"archive_mode=on\narchive_command={command}\n")
        settings = yaml.safe_load(world.configs[name].read_text())
        world.configs[name].write_text(yaml.safe_dump(settings | {"archive_accepts_repeats": True}))
    return archive


def test_two_failovers_and_a_switchover_leave_no_gap(world: World) -> None:
    archive = archive_of(world)
    db1, db2 = world.nodes["db1"], world.nodes["db2"]
    world.start("db1")
    world.start("db2")
    until(lambda: world.settled("db1", "db2"))
    written = write(db1, 2)
    until(lambda: archived(archive) >= set(written))
    until(lambda: world.status("db2")["archive"]["last_wal"] == written[-1])

    (archive / "away").touch()
    written += write(db1, 3)
    all_received(db2, db1)
    world.lose_power("db1")
    until(lambda: world.status("db2")["holder"] == "db2" and _writable(db2))
    written += write(db2, 2)

    world.start("db1")
    until(lambda: world.settled("db2", "db1"))
    all_received(db1, db2)
    world.lose_power("db2")
    until(lambda: world.status("db1")["holder"] == "db1" and _writable(db1))
    assert not archived(archive) & set(written[2:])
    (archive / "away").unlink()
    written += write(db1, 1)
    with contextlib.suppress(AssertionError):  # the next line says what is missing
        until(lambda: archived(archive) >= set(written), 3 * SOON_S)  # all of it, after the archiver's rest
    assert set(written) - archived(archive) == set()

    world.start("db2")
    until(lambda: world.settled("db1", "db2"))
    written += write(db1, 1)
    handed_over(ControlClient(db1.plan.run_dir / "control.sock"), "db2")
    until(lambda: world.settled("db2", "db1"))
    written += write(db2, 1)
    until(lambda: archived(archive) >= set(written))
    assert {path.name for path in archive.glob("*.history")} >= {f"0000000{n}.history" for n in (2, 3, 4)}
