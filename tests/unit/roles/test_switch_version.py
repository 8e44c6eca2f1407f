"""The switch between two versions' files, on a real directory tree, with a crash before each step."""

from __future__ import annotations

import itertools
import json
import os
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest

from failover_agent.adapters.postgres.data_dir import tablespaces
from primacy_base.common.errors import Failure
from primacy_base.common.programs import Finished
from primacy_base.hosts import switch_version
from primacy_base.hosts.switch_version import AGENT, AGENT_CONFIG, DATA_NOTES, KEPT, OLD, SERVER, Node

FOLDER = "var/lib/failover-agent/upgrade"
FILES = (AGENT_CONFIG, "etc/pgbackrest.conf", "etc/systemd/system/primacy-postgresql.service")


class Crash(Exception):
    pass


class Host:
    """A node with version 17, whose commands are recorded."""

    def __init__(self, root: Path) -> None:
        self.root, self.node = root, Node(root, self.run)
        self.status: dict[str, object] = {}
        self.versions_at_restart: list[set[int]] = []
        self.data_at_stop: dict[str, list[str]] = {}  # by unit
        self.write(root, 17)

    def write(self, below: Path, version: int) -> None:
        for name in FILES:
            (below / name).parent.mkdir(parents=True, exist_ok=True)
            (below / name).write_text(
                f"postgres:\n  version: {version}\n  bin_dir: /bin/{version}\n"
                f"  data_dir: /srv/{version}/main\n"
            )

    def stage(self, version: int, hold_back: bool = False) -> None:
        self.node.begin()
        self.write(self.root / FOLDER / "files", version)
        self.node.plan({"hold_back": hold_back})

    def upgrade(self) -> None:
        self.stage(18)
        self.node.permit()
        self.node.switch()
        for version in (17, 18):
            (self.root / f"srv/{version}/main").mkdir(parents=True)
            (self.root / f"srv/{version}/main/PG_VERSION").write_text(str(version))

    def version_of(self, name: str) -> int:
        return int((self.root / name).read_text().split()[2])

    def paths(self, pattern: str) -> list[str]:
        return sorted(str(path.relative_to(self.root)) for path in self.root.glob(pattern))

    def write_notes(self) -> None:
        for note in (*DATA_NOTES, "pause"):
            (self.root / FOLDER).with_name(f"{note}.json").touch()

    def notes(self) -> set[str]:
        return {path.stem for path in (self.root / FOLDER).parent.glob("*.json")}

    def run(self, *argv: str) -> Finished:
        if argv[-2:] == ("try-restart", AGENT):
            self.versions_at_restart.append({self.version_of(name) for name in FILES})
        if argv[:2] == ("systemctl", "stop"):
            self.data_at_stop |= dict.fromkeys(argv[2:], self.paths("srv/*/*"))
        return Finished(0, json.dumps(self.status), "")


@pytest.fixture
def host(tmp_path: Path) -> Host:
    return Host(tmp_path)


def test_a_repeated_switch_restarts_the_agent_once_and_keeps_the_modes(host: Host) -> None:
    (host.root / FILES[1]).chmod(0o640)
    host.upgrade()
    host.node.switch()

    assert host.versions_at_restart == [{18}]
    assert (host.root / FILES[1]).stat().st_mode & 0o777 == 0o640


def test_a_crash_at_any_write_is_completed_at_boot(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    for survived in itertools.count():
        host = Host(tmp_path / str(survived))
        host.stage(18)
        host.node.permit()
        left = iter(range(survived))

        def fsync(_handle: int, left: object = left) -> None:
            if next(left, None) is None:  # type: ignore[call-overload]  # an iterator
                raise Crash

        with monkeypatch.context() as disk:
            disk.setattr(os, "fsync", fsync)
            try:
                host.node.switch()
                break
            except Crash:
                pass
        versions = {host.version_of(name) for name in FILES}
        assert host.version_of(AGENT_CONFIG) == 17 or versions == {18}
        if (host.root / FOLDER / "switching").exists():  # the condition of failover-upgrade-boot.service
            host.node.switch()
            assert host.versions_at_restart[-1] == {18}
        else:
            assert len(versions) == 1
    assert survived > 2 * len(FILES)


def test_files_that_were_only_checked_or_staged_again_are_never_used(host: Host) -> None:
    host.stage(18)
    host.node.permit()
    host.stage(18)

    with pytest.raises(Failure, match="UpgradeRefused"):
        host.node.switch()
    assert {host.version_of(name) for name in FILES} == {17}


@pytest.mark.parametrize("status", [{"upgrade": {"under_way": True}}, {"lease": {"postgres_version": 18}}])
def test_files_that_the_agent_needs_are_not_discarded(host: Host, status: dict[str, object]) -> None:
    host.stage(18)
    host.node.permit()
    host.status = status

    with pytest.raises(Failure, match="UpgradeRefused"):
        host.node.begin()
    assert host.node.inspect("/srv/18/main")["busy"]


def test_a_standby_that_is_held_back_is_not_awaited(host: Host) -> None:
    host.stage(18, hold_back=True)
    host.node.permit()
    host.status = {"lease": {"postgres_version": 18}}

    assert not host.node.inspect("/srv/18/main")["busy"]


def test_only_the_old_directory_and_its_part_of_a_tablespace_are_removed(host: Host) -> None:
    host.upgrade()
    for part in ("space/PG_17_1", "space/PG_18_2", "srv/17/main/pg_tblspc"):
        (host.root / part).mkdir(parents=True)
    (host.root / "srv/17/main/pg_tblspc/16384").symlink_to(host.root / "space")
    for version in (17, 18):
        (host.root / f"srv/{version}/ballast").touch()
    host.node.end()

    assert host.node.remove_old() == {"removed": ["/srv/17/main"], "versions": [17]}
    assert [path.name for path in (host.root / "space").iterdir()] == ["PG_18_2"]
    assert host.paths("srv/*/*") == ["srv/18/ballast", "srv/18/main"]


@pytest.mark.parametrize("recorded", [{"/srv/17/main": 16}, {"/srv/18/main": 18}, {"/srv/18/main": 17}])
def test_neither_the_live_data_nor_that_of_another_than_an_earlier_version_is_removed(
    host: Host, recorded: dict[str, int]
) -> None:
    host.upgrade()
    host.write(host.root, 17)
    (host.root / FOLDER / "old.json").write_text(json.dumps(recorded))

    assert host.node.remove_old()["removed"] == []
    assert host.paths("srv/*/*") == ["srv/17/main", "srv/18/main"]


def test_the_live_ballast_stays_if_both_versions_share_its_directory(host: Host) -> None:
    for name in ("main", "before", "before.upgrade"):
        (host.root / "srv/17" / name).mkdir(parents=True)
    (host.root / "srv/17/ballast").touch()
    host.stage(17)
    (host.root / FOLDER / "old.json").write_text(json.dumps({"/srv/17/before": 16}))

    host.node.remove_old()

    assert host.paths("srv/*/*") == ["srv/17/ballast", "srv/17/main"]


def test_only_another_directory_with_files_counts_as_taken(host: Host) -> None:
    host.stage(18)
    for path in ("srv/17/main/base", "srv/18/main/base", "srv/other/base", "srv/empty"):
        (host.root / path).mkdir(parents=True)
    wanted = ("/srv/17/main", "/srv/18/main", "/srv/other", "/srv/empty", "/srv/missing")

    assert [path for path in wanted if host.node.inspect(path)["wanted_dir_is_taken"]] == ["/srv/other"]


def test_a_file_that_the_node_lacks_is_refused_before_any_is_switched(host: Host) -> None:
    (host.root / FILES[1]).unlink()

    with pytest.raises(Failure, match="UpgradeRefused"):
        host.stage(18)


def test_the_end_leaves_only_the_record_of_the_old_directories(host: Host) -> None:
    host.upgrade()
    host.node.drop_slots()

    host.node.end()

    assert host.paths(f"{FOLDER}/*") == [f"{FOLDER}/old.json"]


def test_the_directories_in_a_tablespaces_location_have_the_agents_names() -> None:
    assert (KEPT, OLD) == (tablespaces._KEPT, tablespaces._OLD)
    assert all(name.startswith("primacy-") for name in (tablespaces._CLONE, tablespaces._REWIND))


def test_a_rollback_keeps_the_upgraded_data_and_never_moves_the_new_clone(host: Host) -> None:
    host.upgrade()
    host.write_notes()
    host.stage(17)
    host.node.go_back()
    assert host.data_at_stop[AGENT] == host.data_at_stop[SERVER] == ["srv/17/main", "srv/18/main"]
    assert (host.paths("srv/*/main"), host.notes()) == ([], {"pause"})

    (host.root / "srv/17/main").mkdir()
    host.stage(17)
    host.node.go_back()

    assert {host.version_of(name) for name in FILES} == {17}
    assert [path.read_text() for path in host.root.glob("srv/18/main.abandoned-*/PG_VERSION")] == ["18"]
    assert (host.node.remove_old()["removed"], (host.root / "srv/17/main").exists()) == ([], True)


def standby_with_a_tablespace(root: Path) -> Host:
    host, data = Host(root), root / "srv/17/main"
    for directory in (data / "global", data / "pg_tblspc", root / "space/PG_17_1"):
        directory.mkdir(parents=True)
    (data / "global/pg_control").write_bytes((17).to_bytes(8, sys.byteorder))
    (data / "PG_VERSION").write_text("17")
    (data / "pg_tblspc/9").symlink_to(root / "space")
    return host


def kept(host: Host) -> list[str]:
    return [path.name for path in host.root.glob("srv/17/main.abandoned-*/pg_tblspc/9/*")]


def test_a_standby_clusters_node_keeps_its_old_data_through_a_crash_at_any_write(
    tmp_path, monkeypatch
) -> None:
    for survived in itertools.count():
        host, left, has_crashed = standby_with_a_tablespace(tmp_path / str(survived)), [survived], False
        host.stage(18)

        def fsync(_handle: int, left: list[int] = left) -> None:
            left[0] -= 1
            if left[0] < 0:
                raise Crash

        with monkeypatch.context() as disk:
            disk.setattr(os, "fsync", fsync)
            try:
                host.node.start_over("18", discard=False)
            except Crash:
                has_crashed = True
        host.node.start_over("18", discard=False)

        assert ({host.version_of(name) for name in FILES}, kept(host)) == ({18}, ["PG_17_1"])
        assert not (host.root / "space/PG_17_1").exists()
        host.node.remove_old()
        assert [*host.root.glob("srv/17/*"), *host.root.glob("space/*")] == []
        if not has_crashed:
            break
    assert survived > 2 * len(FILES)


@pytest.mark.parametrize("has_room", [True, False])
@pytest.mark.parametrize("discard", [True, False])
def test_its_data_is_deleted_only_if_permitted_and_necessary(
    tmp_path, monkeypatch, has_room, discard
) -> None:
    host = standby_with_a_tablespace(tmp_path)
    host.stage(18)
    monkeypatch.setattr(switch_version, "_has_room", lambda _: has_room)

    host.write_notes()
    (host.root / "srv/16/main").mkdir(parents=True)
    (host.root / FOLDER / "old.json").write_text(json.dumps({"/srv/16/main": 16}))

    host.node.start_over("18", discard)

    assert bool(kept(host)) == (has_room or not discard)
    assert host.data_at_stop[SERVER] == ["srv/16/main", "srv/17/main"]
    assert (host.paths("srv/*/main"), host.notes()) == (["srv/16/main"], {"pause"})


@pytest.mark.parametrize(("free", "has_room"), [(51, True), (49, False)])
def test_there_is_room_if_the_volume_is_less_than_half_full(host, monkeypatch, free, has_room) -> None:
    monkeypatch.setattr("shutil.disk_usage", lambda _: SimpleNamespace(free=free, used=100 - free))

    assert host.node.inspect("/srv/17/main")["has_room"] is has_room


def test_another_servers_part_of_a_tablespace_is_neither_moved_nor_deleted(tmp_path, monkeypatch) -> None:
    host = standby_with_a_tablespace(tmp_path)
    (host.root / "space/PG_16_3").mkdir()
    host.stage(18)
    monkeypatch.setattr(switch_version, "_has_room", lambda _: False)

    host.node.start_over("18", discard=True)

    assert host.paths("space/*") == ["space/PG_16_3"]


def test_data_that_the_writer_still_has_stays_in_place(tmp_path: Path) -> None:
    host = standby_with_a_tablespace(tmp_path)
    host.stage(17)

    host.node.start_over("17", discard=True)

    assert host.node.inspect("/srv/17/main")["identifier"] == "17"
