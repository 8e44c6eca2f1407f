"""The size of an instance type comes from EC2, and reaches pgBackRest and the refusals."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
import yaml
from tests.unit.roles.region import ROOT, PlayFailed, empty_region

pytestmark = [pytest.mark.playbook, pytest.mark.needs("ssh-keygen")]

NODE = {"ansible_connection": "local", "ec2_instance_type": "r6i.8xlarge"}
SIZED = {
    "primacy_sizing": "auto",
    "primacy_region": "eu-central-1",
    "primacy_instance_types": {"db": "t3.small"},
}


def lookup() -> dict[str, Any]:
    plays = yaml.safe_load((ROOT / "playbooks/internal/check_inventory.yml").read_text())
    (found,) = (t for play in plays for t in play.get("tasks", ()) if t.get("register") == "check_types")
    return dict(found)


def test_pgbackrest_follows_the_nodes_type_and_own_buffers_must_fit_the_inventorys(tmp_path: Path) -> None:
    role, written = ROOT / "roles/backup", tmp_path / "pgbackrest.conf"
    render = {"src": f"{role}/templates/pgbackrest.conf.j2", "dest": str(written)}
    preflight = {"name": "preflight", "tasks_from": "buffers"}
    plays = [
        {"hosts": "localhost", "tasks": [{"add_host": {"name": "db1", "groups": "db", **NODE}}, lookup()]},
        {"hosts": "db", "vars_files": [f"{role}/defaults/main.yml", f"{role}/vars/main.yml"]},
        {"hosts": "localhost", "tasks": [{"include_role": preflight}]},
    ]
    plays[1]["tasks"] = [{"template": render}]
    (tmp_path / "play.yml").write_text(yaml.safe_dump([play | {"roles": ["primacy"]} for play in plays]))
    given = {
        "primacy_cluster": "blue",
        "backup__bucket": "b",
        "backup_s3_endpoint": "",
        "primacy_generation": 1,
    }

    with empty_region(tmp_path) as region, pytest.raises(PlayFailed, match=r"BuffersTooLarge:[^.]*t3.small"):
        region.run(tmp_path / "play.yml", **SIZED, **given, postgresql_shared_buffers="2GB")

    assert "[global:backup]\nprocess-max=8\n\n[global:restore]\nprocess-max=32\n" in written.read_text()
