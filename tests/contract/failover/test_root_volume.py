"""The agent's files and probes on a small root volume that is full or read-only."""

from __future__ import annotations

import contextlib
import itertools
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from failover_agent.adapters.linux.clock import SystemClock
from failover_agent.adapters.linux.state_files import JsonStateFiles
from failover_agent.adapters.postgres import PostgresPlan
from failover_agent.adapters.postgres.server import settings
from failover_agent.adapters.probes.disk import DiskProbe
from failover_agent.adapters.probes.monitor import NodeProbes
from failover_agent.adapters.probes.root_volume import RootVolumeProbe
from failover_agent.core.monitoring.health import Limits
from failover_agent.core.replication.quorum import NO_QUORUM, waits
from primacy_base.common import ballast
from tests.contract.failover.test_probes import fill, mount
from tests.contract.postgres_nodes import until
from tests.support.postgres_plan import PLAN

pytestmark = pytest.mark.lab


@pytest.fixture
def volume() -> Iterator[Path]:
    with tempfile.TemporaryDirectory(prefix="root-volume-") as place:
        volume = Path(place) / "root"
        volume.mkdir()
        mount(Path(place) / "disk.img", volume, mib=32)
        try:
            (volume / "etc").mkdir()
            (volume / "state").mkdir()
            (volume / "logs").mkdir()
            yield volume
        finally:
            subprocess.run(("umount", "--lazy", str(volume)), check=True)


@pytest.fixture
def plan(volume: Path, tmp_path: Path) -> PostgresPlan:
    return replace(
        PLAN,
        data_dir=tmp_path / "main",
        agent_config_file=volume / "etc/agent.conf",
        state_dir=volume / "state",
    )


def probed(volume: Path) -> RootVolumeProbe:
    probe = RootVolumeProbe((volume / "etc", volume / "state"))
    probe.probe()
    return probe


def use_all_blocks(logs: Path) -> None:
    fill(logs / "large")
    with (logs / "small").open("ab", buffering=0) as file, contextlib.suppress(OSError):
        while True:
            file.write(b"x" * 512)


def use_all_inodes(logs: Path) -> None:
    with contextlib.suppress(OSError):
        for number in itertools.count():
            (logs / str(number)).touch(exist_ok=False)


@contextlib.contextmanager
def greedy_log(logs: Path) -> Iterator[None]:
    """Take every block that becomes free."""
    over = threading.Event()

    def append() -> None:
        while not over.wait(0.001):
            with contextlib.suppress(OSError), (logs / "small").open("ab", buffering=0) as file:
                file.write(b"x" * 65536)

    thread = threading.Thread(target=append)
    thread.start()
    try:
        yield
    finally:
        over.set()
        thread.join()


@pytest.mark.parametrize("exhaust", [use_all_blocks, use_all_inodes])
def test_the_agent_keeps_changing_its_files_on_a_full_volume(
    volume: Path, plan: PostgresPlan, exhaust: Callable[[Path], None]
) -> None:
    state_files = JsonStateFiles(plan.state_dir)
    settings.write_agent_config(plan, "")
    probe = probed(volume)
    exhaust(volume / "logs")

    with greedy_log(volume / "logs"):
        for number in range(2 * ballast.SPARES):
            wanted = NO_QUORUM if number % 2 else waits(["db2"], 1)
            settings.write_agent_config(plan, "", wanted)
            state_files.save("seal", {"epoch": number})
            probe.probe()

            assert settings.written_waits(plan) == wanted
            assert state_files.load("seal") == {"epoch": number}

    assert (plan.agent_config_file.owner(), "No space left" in probe.fault) == ("postgres", True)


@pytest.mark.parametrize("has_ballast", [True, False])
def test_a_full_volume_allows_a_promotion_only_with_its_ballast(volume: Path, has_ballast: bool) -> None:
    if has_ballast:
        probed(volume)
    use_all_blocks(volume / "logs")

    probe = probed(volume)

    assert (bool(probe.fault), probe.ballast_suffices) == (True, has_ballast)


def test_the_fault_ends_and_the_ballast_is_whole_once_there_is_space(volume: Path) -> None:
    probe = probed(volume)
    use_all_blocks(volume / "logs")
    JsonStateFiles(volume / "state").save("promotion", {})
    probe.probe()
    assert probe.fault

    (volume / "logs/large").unlink()

    def has_ended() -> bool:
        probe.probe()
        return not probe.fault

    until(has_ended)

    sizes = [spare.stat().st_size for spare in (volume / "state" / ballast.DIRECTORY).iterdir()]
    assert sizes == [ballast.SPARE_BYTES] * ballast.SPARES


def test_a_spare_that_a_crash_left_linked_to_a_live_file_is_never_overwritten(volume: Path) -> None:
    state_files = JsonStateFiles(volume / "state")
    state_files.save("seal", {"epoch": 1})
    pool = volume / "state" / ballast.DIRECTORY
    probed(volume)
    (pool / "0").unlink()
    (pool / "0").hardlink_to(volume / "state/seal.json")
    use_all_blocks(volume / "logs")

    for number in range(2 * ballast.SPARES):
        state_files.save("promotion", {"epoch": number})

    assert state_files.load("seal") == {"epoch": 1}


@pytest.mark.parametrize("where", ["root", "data"])
def test_a_read_only_volume_is_reported(volume: Path, plan: PostgresPlan, where: str) -> None:
    if where == "data":
        plan = replace(plan, data_dir=volume / "main")
    probes = NodeProbes(plan, Limits(), SystemClock())
    subprocess.run(("mount", "-o", "remount,ro", str(volume)), check=True)

    def is_reported() -> bool:
        probes.round()
        return probes.readings().write_fault.startswith(f"the {where} volume")

    until(is_reported)


def test_a_wal_volume_of_which_the_sandbox_opens_only_one_directory_has_no_fault(
    volume: Path, tmp_path: Path
) -> None:
    """The mounts are those of ProtectSystem=strict with that directory in ReadWritePaths."""
    wal = volume / "logs"
    (tmp_path / "main").mkdir()
    (tmp_path / "main/pg_wal").symlink_to(wal)
    subprocess.run(("mount", "--bind", str(wal), str(wal)), check=True)
    subprocess.run(("mount", "-o", "remount,bind,ro", str(volume)), check=True)
    probe = DiskProbe(tmp_path / "main", Limits(8, 6, ballast_bytes=0))

    def has_written_wal() -> bool:
        probe.round(time.monotonic())
        return any(one.where == "WAL" and one.fsyncs for one in probe.volumes())

    until(has_written_wal)

    assert probe.fault() == ""
