"""An upgrade neither restarts a pooler unasked, nor lets it split every role's reads unasked."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
import yaml

from primacy_base.inventory import pooling
from rehearsal.cluster import ROOT
from tests.contract.pooling.pgpool_server import configuration
from tests.support.plays import Play

CONF = "etc/primacy/pgpool/pgpool.conf"
RDS: dict[str, Any] = {
    "pgpool_writer": "writer.example",
    "pgpool_readers": [{"host": "one.example", "weight": 3}, {"host": "two.example"}],
    "postgresql_port": 5432,
    "primacy_pool_port": 9999,
    "primacy_pool_connections": 100,
    "pgpool_poolers": 1,
    "ansible_managed": "Ansible managed",
}


def install(root: Path, release: str) -> None:
    (root / CONF).parent.mkdir(parents=True)
    (root / CONF).write_text(configuration(release, **RDS))


def run(place: Path, *arguments: str, **variables: object) -> subprocess.CompletedProcess[str]:
    """Run ansible-playbook on localhost."""
    local = {"ansible_connection": "local", "ansible_python_interpreter": sys.executable}
    own = {"primacy_cluster": "orders", "primacy_secrets_dir": str(place / ".secrets")}
    inventory = {
        "vars": RDS | local | own | {"primacy_client_cidrs": ["10.0.0.0/16"]} | variables,
        "hosts": {"localhost": None},
    }
    (place / "hosts.yml").write_text(yaml.safe_dump({"all": inventory}))

    command = (Path(sys.executable).parent / "ansible-playbook", "-i", place / "hosts.yml", *arguments)
    return subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=600)


@pytest.mark.parametrize(
    "more",
    [{}, {"pgpool_writer_weight": 2}, {"pgpool_readers": [{"host": "one.example"}]}],
    ids=str,
)
def test_the_file_does_not_change_so_pgpool_is_not_restarted(more: dict[str, Any]) -> None:
    installed = configuration("c2989b77", **RDS | more)

    assert configuration(**RDS | more) == installed


@pytest.mark.guard
@pytest.mark.parametrize("tasks", ["compare", "main"])
@pytest.mark.parametrize(
    ("release", "variables", "error"),
    [
        ("345bc99b", {}, "ReadSplittingKept"),
        ("345bc99b", {"pgpool_split_roles": []}, ""),
        ("345bc99b", {"pgpool_split_roles": ["all"]}, ""),
        ("c2989b77", {}, ""),
    ],
)
def test_a_pooler_that_splits_every_role_is_refused_before_it_is_changed(
    tasks: str, release: str, variables: dict[str, object], error: str
) -> None:
    settings = RDS | {"primacy_pooler": "pgpool"} | variables
    first_change = {"failed": True, "msg": "Changed"}
    installed = {"result": configuration(release, **RDS)}
    modules = {"read_pgpool": installed, "command": {"stdout": "4.6.1-2"}, "file_set": first_change}

    play = Play({"pool": ["pool1"]}, settings, modules)
    play.run_role("pgpool", tasks, "pool")

    assert play.error == (error or ("Changed" if tasks == "main" else ""))


def test_a_released_poolers_own_list_of_users_is_not_taken_for_the_roles() -> None:
    own_list = "user_redirect_preference_list = 'app:primary'"

    assert pooling.pgpool_splits_by_default(configuration("345bc99b", **RDS) + own_list)


def test_a_released_container_is_rewritten_only_once_the_inventory_chooses(tmp_path: Path) -> None:
    image = tmp_path / "pgpool-image/root"
    install(image, "345bc99b")
    before = (image / CONF).read_text()
    (tmp_path / "ca.pem").write_text("the authority\n")
    container = {"pgpool_container_name": "pool.example", "pgpool_server_ca": str(tmp_path / "ca.pem")}

    refused = run(tmp_path, "playbooks/pgpool_container.yml", **container)

    assert refused.returncode != 0
    assert "ReadSplittingKept" in refused.stdout + refused.stderr
    assert (image / CONF).read_text() == before

    chosen = run(tmp_path, "playbooks/pgpool_container.yml", **container, pgpool_split_roles=[])

    assert chosen.returncode == 0, chosen.stdout + chosen.stderr
    assert "load_balance_mode = off" in (image / CONF).read_text()
