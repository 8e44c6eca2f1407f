"""A new node creates the tablespace locations on its data volume, and no others."""

import getpass
from dataclasses import replace
from pathlib import Path

import pytest
from tests.support.postgres_plan import PLAN

from failover_agent.adapters.postgres.data_dir import tablespaces


@pytest.mark.parametrize(
    ("name", "is_mounted", "is_created"),
    [
        ("volume/fast", True, True),
        ("volume/spaces/fast", True, True),
        ("volume/fast", False, False),
        ("volume/17/main/fast", True, False),
        ("fast", True, False),
    ],
)
def test_only_a_location_on_the_mounted_data_volume_is_created(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, name: str, is_mounted: bool, is_created: bool
) -> None:
    plan = replace(PLAN, data_dir=tmp_path / "volume/17/main", user=getpass.getuser())
    monkeypatch.setattr(Path, "is_mount", lambda path: is_mounted and path.name == "volume")
    monkeypatch.setattr(tablespaces, "of_member", lambda *_: (tmp_path / name,))

    tablespaces.create_on_data_volume(plan, "db1")

    assert (tmp_path / name).is_dir() == is_created
