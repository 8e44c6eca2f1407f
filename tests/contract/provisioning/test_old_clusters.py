"""A cluster or a node that is older than the previous release is refused before anything changes."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from failover_agent.core.lease.turns import partition_key
from primacy.cli.cluster import operations
from primacy.controller import lock_keeper
from primacy_base.common.errors import Failure
from primacy_base.hosts import read_node
from tests.contract.provisioning.locked_region import ELSEWHERE, TABLE, lock_of, region_with_table
from tests.contract.provisioning.test_guarded_playbooks import PLAYBOOKS, calls, ended, instance, start
from tests.support.plays import Play
from tests.unit.inventory.test_changes import AGENT, WANTED
from tests.unit.released.stored import WRITTEN
from tests.unit.roles.region import Region

pytestmark = pytest.mark.guard

BUILD = "+3f9a1c0b27de"
TO_APPLY_FIRST = "Primacy 0.4.0 (commit 96dd655c)"


@pytest.fixture
def region(tmp_path: Path) -> Iterator[Region]:
    (tmp_path / "ssh-client").write_text(f"#!/bin/sh\ntouch {tmp_path}/contacted\nexit 255\n")
    (tmp_path / "ssh-client").chmod(0o755)
    with region_with_table(tmp_path) as region:
        yield region


def write_lease(region: Region, version: str, partition: str = "shop", given_to: int = 0) -> None:
    lease = WRITTEN["e56486f0"]["leases"]["schema 1"] | {"cluster": {"S": partition}, "agent": {"S": version}}
    if given_to:
        lease |= {"clients": {"BOOL": False}, "turn": {"N": "1"}, "given_to": {"N": str(given_to)}}
    region.lab.client("dynamodb").put_item(TableName=TABLE, Item=lease)


def run_command(region: Region, monkeypatch: pytest.MonkeyPatch) -> str:
    """Take the lock as `primacy start` or `replace` does. Returns the name of the refusal, if any."""
    monkeypatch.setattr(lock_keeper, "lock_for", lambda _: lock_of(region, ELSEWHERE))
    cluster: Any = SimpleNamespace(name="shop", region="", store_table=TABLE, secrets_dir=region.place)
    try:
        with operations.locked(cluster, "primacy start", ""):
            return ""
    except Failure as failure:
        return failure.name


def test_a_command_is_refused_only_if_the_lease_names_an_older_release(region: Region, monkeypatch) -> None:
    too_old = ["0.1.0" + BUILD, "0.2.0" + BUILD, "0.3.0" + BUILD, "0.3.10"]
    accepted = ["0.4.0" + BUILD, "0.5.0" + BUILD, "0.10.0", "1.0.0", ""]

    refusals = {}
    for version in (*too_old, *accepted):
        write_lease(region, version)
        refusals[version] = run_command(region, monkeypatch)

    assert refusals == dict.fromkeys(too_old, "AgentsTooOld") | dict.fromkeys(accepted, "")


@pytest.mark.parametrize(
    ("first", "second", "error"), [("0.3.0", "0.4.0", ""), ("0.4.0", "0.3.0", "AgentsTooOld")]
)
def test_only_the_current_generations_lease_counts(region: Region, monkeypatch, first, second, error) -> None:
    write_lease(region, first)
    write_lease(region, second, "shop#2")
    (region.place / "generations").mkdir()
    (region.place / "generations/current").write_text("2\n")

    assert run_command(region, monkeypatch) == error


@pytest.mark.parametrize(
    ("leases", "error"),
    [
        pytest.param({1: ("0.3.0", 2), 2: ("0.4.0", 0)}, "", id="upgraded"),
        pytest.param({1: ("0.2.0", 3), 3: ("0.3.0", 4), 4: ("0.4.0", 0)}, "", id="twice"),
        pytest.param({1: ("0.2.0", 2), 2: ("0.3.0", 0)}, "AgentsTooOld", id="still old"),
        pytest.param({1: ("0.3.0", 0), 2: ("0.4.0", 1)}, "AgentsTooOld", id="switched back"),
        pytest.param({1: ("0.3.0", 2), 2: ("0.3.0", 1)}, "AgentsTooOld", id="switching back"),
    ],
)
def test_a_blue_green_upgrade_by_another_controller_is_followed(region, monkeypatch, leases, error) -> None:
    for generation, (version, given_to) in leases.items():
        write_lease(region, version, partition_key("shop", generation), given_to)

    assert run_command(region, monkeypatch) == error


@pytest.mark.playbook
@pytest.mark.parametrize(
    "words",
    [
        ["site.yml"],
        ["teardown.yml", "-e", "teardown_confirm=shop check_lock_is_optional=true"],
        ["upgrade_agent.yml", "--limit=db201"],
        ["upgrade_agent.yml", "--start-at-task=Install and configure the agent"],
    ],
    ids=" ".join,
)
def test_a_playbook_only_reads_the_lease_and_names_the_release_to_apply_first(region: Region, words) -> None:
    write_lease(region, "0.3.0" + BUILD, "shop#2")
    node = instance()
    node["ec2_tags"]["primacy:generation"] = "2"
    before = len(calls(region))

    done, said = ended(start(region, PLAYBOOKS / words[0], *words[1:], db={"db201": node}))

    assert not done
    assert f"AgentsTooOld: the cluster 'shop' has Primacy 0.3.0{BUILD}" in said
    assert TO_APPLY_FIRST in said
    assert calls(region)[before:] == ["GetItem"]
    assert not (region.place / "contacted").exists()


@pytest.mark.parametrize(("version", "is_refused"), [("0.1.0", True), ("0.3.0", True), ("0.4.0", False)])
def test_a_node_that_missed_an_upgrade_is_not_configured(tmp_path: Path, version, is_refused) -> None:
    release = tmp_path / "opt/failover-agent/releases/3f9a1c0b27de"
    (release / f"venv/lib/python3.11/site-packages/primacy-{version}{BUILD}.dist-info").mkdir(parents=True)
    (tmp_path / "opt/failover-agent/current").symlink_to(release)
    (tmp_path / "etc/failover-agent").mkdir(parents=True)
    (tmp_path / "etc/failover-agent/agent.yml").write_text("postgres:\n  data_dir: /data\n")
    (tmp_path / "data").mkdir()
    (tmp_path / "data/PG_VERSION").write_text("17\n")
    found = (read_node.read(tmp_path, []) or {}) | {"agent": json.dumps({**AGENT, "endpoints": []})}
    inventory = WANTED | {"primacy_backup": False, "primacy_secrets_dir": str(tmp_path)}

    play = Play(
        {"db": ["db1"]}, inventory, {"read_node": {"result": found}}, host_variables={"db1": inventory}
    )

    assert (play.run_role("primacy", "compare_node", "db").error == "AgentsTooOld") is is_refused
