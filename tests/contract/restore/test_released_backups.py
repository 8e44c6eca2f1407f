"""The backups that each release took are listed and restored. `stored.py` describes the repository."""

from __future__ import annotations

import shutil
import tarfile
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from primacy.node.backup import markers
from primacy.node.backup.repository import Repository
from primacy.node.backup.restore.new_cluster import NewCluster, Request
from primacy.node.backup.settings import Settings
from rehearsal.release import VERSIONS
from tests.contract.archived_server import CLUSTER, Server
from tests.contract.restore.test_new_cluster import query
from tests.support.postgres_versions import bin_dir
from tests.unit.released import stored

pytestmark = pytest.mark.needs("root")

BACKUPS = {
    VERSIONS[commit]: kinds["backups"] for commit, kinds in stored.WRITTEN.items() if "backups" in kinds
}
# Each release inserted a row before each of its two backups, and one on each side of `time`.
ROWS = [f"{version} {step}" for version in BACKUPS for step in ("named", "incremental", "WAL", "later")]

each_release = pytest.mark.parametrize(("version", "written"), BACKUPS.items(), ids=list(BACKUPS))


@pytest.fixture(scope="module")
def server() -> Iterator[Server]:
    """The repository, and no running server."""
    with tempfile.TemporaryDirectory(prefix="released-") as directory:
        server = Server(Path(directory), bin_dir(15))
        with tarfile.open(Path(stored.__file__).with_name("backups.tar.xz")) as archive:
            archive.extractall(directory, filter="data")
        server.config.write_text(
            f"[global]\nrepo1-path={directory}/repo\nlock-path={directory}/lock\nlog-level-file=off\n"
            f"[{CLUSTER}]\npg1-path={directory}/old\n"
        )
        for path in (server.place, *server.place.rglob("*")):
            shutil.chown(path, "postgres")
        yield server


@pytest.fixture
def repository(server: Server) -> Repository:
    return Repository(Settings(CLUSTER, 7, config=str(server.config)))


def restore(server: Server, target: dict[str, str]) -> list[str]:
    """Restore into `copy`, and return its rows."""
    for leftover in server.place.glob("copy*"):
        shutil.rmtree(leftover)
    request = Request(str(server.bin_dir), str(server.place / "copy"), str(server.config), CLUSTER, target)
    NewCluster(request).run()
    return query(server, "copy", "select what from rows order by id").splitlines()


def rows_until(last: str) -> list[str]:
    return ROWS[: ROWS.index(last) + 1]


def test_every_release_with_backups_has_a_record() -> None:
    assert set(VERSIONS.values()) - set(BACKUPS) == {"0.1.0"}


@each_release
def test_its_backups_are_listed_as_it_showed_them(repository: Repository, version: str, written: Any) -> None:
    labels = {backup.label for backup in repository.catalog(all_wal=True).backups}
    (named,) = (one for one in repository.named.all() if one["name"] == written["named"]["name"])

    assert {written["named"]["label"], written["incremental"]} <= labels
    assert stored.lost(written["named"], named) == {}
    assert named["major_version"] == "15"


def test_the_result_of_a_verification_by_0_1_1_is_read(repository: Repository) -> None:
    verified = repository.checks().read

    assert verified is not None
    assert (verified.ended > 0, verified.wrong) == (True, "")


@pytest.mark.guard
@each_release
def test_its_named_backup_is_restored(server: Server, version: str, written: Any) -> None:
    assert restore(server, {"backup": written["named"]["name"]}) == rows_until(f"{version} named")


@pytest.mark.slow
@each_release
def test_a_time_after_its_incremental_backup_is_restored_with_its_markers(
    server: Server, version: str, written: Any
) -> None:
    assert restore(server, {"time": written["time"]}) == rows_until(f"{version} WAL")
    assert len(markers.parse(query(server, "copy", markers.READ))) == written["markers"]
