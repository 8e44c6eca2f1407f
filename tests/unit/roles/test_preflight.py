"""Mistakes of the inventory are refused by name before anything is changed, by the role itself."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from tests.support.plays import Play

from primacy.controller.preflight import timings

pytestmark = pytest.mark.playbook

ROOT = Path(__file__).parents[3]
FINE: dict[str, Any] = {
    "preflight_asks_the_account": False,
    "preflight_asked_at_s": 1.7e9,
    "preflight_host_time_s": 1.7e9 + 4,
    "primacy_balancers": [],
    "primacy_cluster": "primacy",
    "ha_stack": "pgpool",
    "primacy_profile": "balanced",
    "primacy_node_count": 2,
    "primacy_fencing": {},
    "failover_agent_timings": {},
    "postgresql_version": 17,
    "primacy_azs": ["eu-central-1a", "eu-central-1b"],
    "primacy_vpc_cidr": "10.0.0.0/16",
    "primacy_private_cidrs": ["10.0.11.0/24", "10.0.12.0/24"],
    "primacy_public_cidrs": ["10.0.1.0/24", "10.0.2.0/24"],
    "primacy_way_out": "nat-instances",
    "primacy_check_port": 0,
    "primacy_vpc_id": "",
    "primacy_private_subnet_ids": [],
    "primacy_public_subnet_ids": [],
    "primacy_endpoints": [{"name": "writer", "vip": "172.16.52.1"}],
    "primacy_pooler": "pgpool",
    "primacy_pool_port": 9999,
    "primacy_pool_connections": 135,
    "primacy_backup": False,
    "primacy_backup_retention_days": 7,
    "primacy_backup_window": "",
    "primacy_drill_window": "",
    "primacy_maintenance_window": "",
    "postgresql_archive_command": "",
    "postgresql_replay_delay_min": 0,
    "primacy_region": "eu-central-1",
    "primacy_backup_bucket": "create",
    "primacy_backup_kms_key": "",
}
VPC = {"primacy_vpc_id": "vpc-0a1b2c3d"}
SUBNETS = ["subnet-0a1b2c3d", "subnet-0a1b2c3e"]
FENCED = {"method": "stop-instance", "when_unanswered": "wait", "undo": "automatic"}
READER = {"name": "reader", "vip": "172.16.52.2", "leads_to": "reader"}
WRITER = FINE["primacy_endpoints"][0]
MISTAKES: list[tuple[str, str, dict[str, Any]]] = [
    ("timings", "TimingsImpossible", {"failover_agent_timings": {"margin_s": 0.1}}),
    ("timings", "TimingsImpossible", {"primacy_profile": "patient", "failover_agent_timings": {"ttl_s": 6}}),
    ("settings", "DrillWindowImpossible", {"primacy_drill_window": "Son 03:00-04:00"}),
    ("settings", "MaintenanceWindowImpossible", {"primacy_maintenance_window": "Sun 3-5"}),
    ("settings", "PostgresVersionMissing", {"postgresql_version": 12}),
    ("settings", "FencingMissing", {"primacy_fencing": {"method": "reboot"}}),
    ("settings", "FencingMissing", {"primacy_fencing": {"method": "stop-instance", "timeout": 5}}),
    ("settings", "IsolateNeedsSubnets", {"primacy_fencing": {"method": "isolate"}}),
    ("settings", "PacemakerNeedsFencing", {"ha_stack": "pacemaker"}),
    (
        "settings",
        "PacemakerNeedsFencing",
        {"ha_stack": "pacemaker", "primacy_fencing": {**FENCED, "undo": "person"}},
    ),
    ("settings", "QuorumHostMissing", {"ha_stack": "pacemaker", "primacy_fencing": FENCED}),
    ("settings", "CheckPortTaken", {"primacy_check_port": 5432}),
    ("settings", "CheckPortTaken", {"primacy_check_port": "eighty"}),
    (
        "settings",
        "EndpointTwice",
        {"primacy_balancers": ["reader"], "primacy_endpoints": [{**READER, "name": "balancer"}]},
    ),
    (
        "settings",
        "EndpointTwice",
        {"primacy_balancers": ["writer"], "primacy_endpoints": [{**READER, "name": "writer-balancer"}]},
    ),
    ("settings", "PoolerUnknown", {"primacy_pooler": "pgpool2"}),
    ("settings", "PoolPortTaken", {"primacy_pool_port": 5433}),
    (
        "settings",
        "PoolLeadsNowhere",
        {
            "primacy_pooler": "none",
            "primacy_endpoints": [{"name": "pool", "vip": "172.16.52.3", "leads_to": "pool"}],
        },
    ),
    ("settings", "PoolsDoNotFit", {"primacy_pool_connections": 181}),
    ("settings", "PoolsDoNotFit", {"primacy_pool_connections": 1}),
    (
        "settings",
        "ArchiveTwice",
        {"primacy_backup": True, "postgresql_archive_command": "cp %p /archive/%f"},
    ),
    ("settings", "RetentionOutOfRange", {"primacy_backup": True, "primacy_backup_retention_days": 36}),
    ("settings", "BackupWindowImpossible", {"primacy_backup": True, "primacy_backup_window": "night"}),
    (
        "settings",
        "BadBucketName",
        {"primacy_backup": True, "primacy_backup_bucket": "s3://our-backups/primacy"},
    ),
    ("settings", "BadBucketName", {"primacy_backup": True, "primacy_backup_bucket": ""}),
    ("settings", "BucketNameTooLong", {"primacy_backup": True, "primacy_cluster": "a" * 40}),
    ("settings", "BadBackupKey", {"primacy_backup": True, "primacy_backup_kms_key": "alias/backups"}),
    (
        "settings",
        "BadBackupKey",
        {"primacy_backup": True, "primacy_backup_kms_key": "arn:aws:kms:us-east-1:123456789012:key/0a1b2c3d"},
    ),
    ("late_replay", "ReplayDelayImpossible", {"postgresql_replay_delay_min": "ten"}),
    ("late_replay", "ReplayDelayImpossible", {"postgresql_replay_delay_min": -5}),
    ("late_replay", "TooManyReplayLate", {"postgresql_replay_delay_min": 10}),
    ("clocks", "ClocksApart", {"preflight_host_time_s": 3600}),
    ("clocks", "ClocksApart", {"preflight_host_time_s": 4e9}),
    ("settings", "BadClusterName", {"primacy_cluster": "Blue Team"}),
    ("settings", "BadEndpointName", {"primacy_endpoints": [{**WRITER, "name": "the writer"}]}),
    ("settings", "EndpointTwice", {"primacy_endpoints": [WRITER, {**READER, "name": "writer"}]}),
    ("settings", "EndpointTwice", {"primacy_endpoints": [WRITER, {**READER, "vip": WRITER["vip"]}]}),
    ("settings", "EndpointNodesUnfit", {"primacy_endpoints": [WRITER, {**READER, "nodes": ["db7"]}]}),
    ("settings", "EndpointNodesUnfit", {"primacy_endpoints": [WRITER, {**READER, "nodes": []}]}),
    ("settings", "EndpointNodesUnfit", {"primacy_endpoints": [WRITER, {**READER, "nodes": ["db2", "db2"]}]}),
    ("settings", "EndpointNodesUnfit", {"primacy_endpoints": [{**WRITER, "nodes": ["db1"]}, READER]}),
    ("settings", "BadId", {"primacy_vpc_id": "subnet-0a1b2c3d"}),
    ("settings", "VpcNotNamed", {"primacy_private_subnet_ids": SUBNETS}),
    ("settings", "SubnetsNotPerZone", {**VPC, "primacy_private_subnet_ids": SUBNETS[:1]}),
    ("settings", "SubnetsNotPerZone", {**VPC, "primacy_public_subnet_ids": SUBNETS[:1] * 2}),
    (
        "settings",
        "SubnetsMissing",
        {**VPC, "primacy_public_subnet_ids": SUBNETS, "primacy_private_cidrs": []},
    ),
    ("settings", "VirtualIpInsideVpc", {"primacy_endpoints": [{"name": "writer", "vip": "10.0.255.1"}]}),
    ("settings", "VirtualIpNotForwarded", {"primacy_endpoints": [{"name": "writer", "vip": "169.254.7.7"}]}),
    ("settings", "BadNetwork", {"primacy_vpc_cidr": "10.0.0.1/16"}),
    ("settings", "TooFewZones", {"primacy_azs": ["eu-central-1a"] * 2}),
    ("settings", "SubnetOutsideVpc", {"primacy_public_cidrs": ["10.0.1.0/24", "10.1.1.0/24"]}),
    ("settings", "SubnetsOverlap", {"primacy_public_cidrs": ["10.0.1.0/24", "10.0.1.128/25"]}),
    ("settings", "NodeCountOutOfRange", {"primacy_node_count": 17}),
    # Every problem is reported, not only the first.
    ("settings", "BadClusterName", {"primacy_node_count": 17, "primacy_cluster": "Blue Team"}),
]
PLAY = """
- hosts: localhost
  gather_facts: false
  tasks:
    - ansible.builtin.include_tasks: case.yml
      loop: "{{ cases }}"
      loop_control: {loop_var: asked}
"""
CASE = """
- vars: %s
  block:
    - ansible.builtin.include_role: {name: preflight, tasks_from: "{{ asked.tasks }}"}
    - ansible.builtin.copy: {content: passed, dest: "{{ asked.told }}", mode: "0600"}
  rescue:
    - ansible.builtin.copy:
        content: "{{ ansible_failed_result | to_json }}"
        dest: "{{ asked.told }}"
        mode: "0600"
"""


def asked(cases: list[dict[str, Any]], place: Path) -> list[str]:
    """What the role says to each case, in one play."""
    answers = [place / f"{i}.txt" for i in range(len(cases))]
    told = [
        {**FINE, "tasks": "main", **case, "told": str(answer)}
        for case, answer in zip(cases, answers, strict=True)
    ]
    (place / "play.yml").write_text(PLAY)
    (place / "case.yml").write_text(CASE % json.dumps({name: f"{{{{ asked.{name} }}}}" for name in FINE}))
    (place / "cases.json").write_text(json.dumps({"cases": told}))
    playbook = str(Path(sys.executable).parent / "ansible-playbook")
    done = subprocess.run(
        (playbook, "-i", "localhost,", "-c", "local", "-e", f"@{place}/cases.json", str(place / "play.yml")),
        cwd=ROOT,
        env={**os.environ, "ANSIBLE_FORCE_COLOR": "0", "ANSIBLE_ROLES_PATH": str(ROOT / "roles")},
        capture_output=True,
        text=True,
        timeout=1200,
    )
    assert done.returncode == 0, done.stdout[-3000:] + done.stderr[-1000:]
    return [answer.read_text() for answer in answers]


def test_each_mistake_is_refused_by_name_and_a_valid_inventory_passes(tmp_path: Path) -> None:
    there = {
        **VPC,
        "primacy_private_subnet_ids": SUBNETS,
        "primacy_public_subnet_ids": SUBNETS,
        "primacy_private_cidrs": [],
    }
    fine: list[dict[str, Any]] = [
        {},
        {"tasks": "settings", **there},
        {"tasks": "clocks"},
    ]
    # One of the settings' mistakes shows that Ansible reports them. The next test has all.
    mistakes = [one for one in MISTAKES if one[0] != "settings" or one[1] == "FencingMissing"]
    whole, named, clock, *answers = asked(
        [*fine, *({"tasks": tasks, **change} for tasks, _, change in mistakes)],
        tmp_path,
    )

    assert {whole, named, clock} == {"passed"}
    for (_, name, change), answer in zip(mistakes, answers, strict=True):
        assert f"{name}:" in answer, change
        assert "HINT:" in answer


@pytest.mark.parametrize(("name", "change"), [one[1:] for one in MISTAKES if one[0] == "settings"])
def test_each_mistake_in_the_settings_is_refused_by_name(name: str, change: dict[str, Any]) -> None:
    play = Play({}, FINE | change, {}).run_role("preflight", "settings")

    [check] = play.called("assert")
    assert play.error
    assert [line for line in check.arg("fail_msg").splitlines() if line.startswith(name) and "HINT:" in line]


@pytest.mark.parametrize(
    ("overrides", "profile", "named"),
    [
        ({}, "fast", ""),
        ({"ttl_s": 8}, "balanced", ""),
        ({"ttl_s": "8"}, "balanced", ""),
        ({"ttl_s": 3.4}, "balanced", "ttl_s 3.4 is below 3.5 = beat_s 1"),
        ({"ttl_s": "six"}, "balanced", "six"),
        ({"ttl": 6}, "balanced", "there is no timing ttl"),
    ],
)
def test_timings_are_validated_as_the_agent_validates_them(
    overrides: dict[str, object], profile: str, named: str
) -> None:
    complaints = timings.main(overrides, profile)

    assert bool(complaints) is bool(named)
    assert named in "".join(complaints)
