"""What rules out a second generation, and how `primacy` tells two generations apart."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
from tests.unit.ec2_lab.s3_lab import fresh_s3

from failover_agent.errors import RestoreRefused
from primacy.cli.cluster import inventory
from primacy.node.backup.restore import preview
from primacy_base.inventory.generations import problems
from rehearsal.blue_green import two_writers
from rehearsal.clients.history import Ack

FINE: dict[str, Any] = {
    "number": 2,
    "version": 18,
    "current_version": 17,
    "image": "debian-13-{arch}-*",
    "pgdg": True,
    "wal_level": "logical",
    "wal_commands": {"postgresql_archive_command": "cp %p /wal/%f", "postgresql_restore_command": ""},
    "next_wal_commands": {"postgresql_archive_command": "cp %p /wal2/%f", "postgresql_restore_command": ""},
    "working_copy": "",
    "nodes": ["db1", "db2"],
    "surplus": [],
    "stopped": [],
    "discovered": True,
    "sources": [],
}


@pytest.mark.parametrize("change", [{}, {"version": 17, "pgdg": False}, {"pgdg": False, "image": "ours-*"}])
def test_an_ordinary_cluster_may_have_a_second_generation(change: dict[str, Any]) -> None:
    assert problems(FINE | change) == []


@pytest.mark.parametrize(
    ("change", "named"),
    [
        ({"version": 16}, "PostgreSQL 16"),
        ({"pgdg": False}, "primacy_pgdg"),
        ({"wal_level": "replica"}, "postgresql_wal_level"),
        ({"next_wal_commands": FINE["wal_commands"]}, "postgresql_archive_command"),
        ({"surplus": ["db2"]}, "primacy shrink"),
        ({"stopped": ["db2"]}, "db2"),
        ({"discovered": False}, "`primacy upgrade`"),
    ],
)
def test_a_setting_that_two_generations_cannot_share_is_refused_by_name(
    change: dict[str, Any], named: str
) -> None:
    (problem,) = problems(FINE | change)
    assert named in problem


@pytest.mark.parametrize(
    ("node", "number", "successor"), [("db2", 2, "db202"), ("db202", 4, "db402"), ("read1", 2, "read201")]
)
def test_a_nodes_own_variables_are_not_dropped_silently(
    tmp_path: Path, node: str, number: int, successor: str
) -> None:
    (tmp_path / "host_vars").mkdir()
    (tmp_path / f"host_vars/{node}.yml").touch()
    request = FINE | {"nodes": [node], "number": number, "sources": [str(tmp_path)]}

    (problem,) = problems(request)
    assert f"host_vars/{successor}.yml" in problem

    (tmp_path / f"host_vars/{successor}.yml").touch()
    assert problems(request) == []


@pytest.mark.parametrize(("count", "refusals"), [(10, 0), (11, 1)])
def test_two_generations_must_fit_into_the_clusters_secret(tmp_path: Path, count: int, refusals: int) -> None:
    nodes = [f"db{number + 1}" for number in range(count)]
    (tmp_path / "nodes").mkdir()
    for node in nodes:
        (tmp_path / f"nodes/{node}.crt").touch()

    assert len(problems(FINE | {"nodes": nodes, "working_copy": str(tmp_path)})) == refusals


@pytest.mark.parametrize("group", ["db_next", "db"], ids=["during the upgrade", "after half of finish"])
def test_the_later_generation_is_the_next_one(group: str) -> None:
    def node(group: str, generation: int) -> dict[str, Any]:
        return {"group_names": [group], "ec2_tags": {"primacy:generation": str(generation)}}

    read = inventory.parse({"db1": node("db_retired", 1), "db901": node("db", 9), "db1001": node(group, 10)})

    assert [host.name for host in read.hosts if host.group == "db"] == ["db901"]
    assert [host.name for host in read.of_next_generation().hosts if host.group == "db"] == ["db1001"]


def test_a_restore_does_not_guess_the_generation(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    with fresh_s3(tmp_path) as lab:
        monkeypatch.setenv("AWS_ENDPOINT_URL", f"http://127.0.0.1:{lab.region.port}")
        for key in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"):
            monkeypatch.setenv(key, "x")
        lab.make_bucket("backups")
        s3 = lab.controller()
        for stanza in ("shop", "shop-g3", "shop-green", "other-g2"):
            s3.put_object(Bucket="backups", Key=f"primacy/backup/{stanza}/backup.info", Body=b"")

        with pytest.raises(RestoreRefused) as refused:
            preview.preview("eu-central-1", ["backups"], "shop", {}, "18")

    assert refused.value.fields()["value"] == "of the generations 1, 3"


def test_a_write_on_the_old_generation_after_the_first_on_the_new_one_is_a_split_brain() -> None:
    before, new = Ack("writer", 1, 1.0, 1.1, "db1", 7), Ack("writer", 2, 2.0, 2.1, "db201", 1)
    late = Ack("db1", 3, 3.0, 3.1, "db1", 7)

    assert two_writers([before, new], since=0, to=2) == []
    assert [ack.id for ack in two_writers([before, new, late], since=0, to=2)] == [late.id]
