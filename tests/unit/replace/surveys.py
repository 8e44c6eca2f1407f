"""Surveys of a cluster that exists only as values."""

from __future__ import annotations

from datetime import UTC, datetime

from primacy.cli.hosts.survey import Settings, Survey
from primacy_base.common.errors import Failure
from primacy_base.common.ownership import ROLE, tag_list

HEALTHY = {"db1": "running", "db2": "streaming", "db3": "streaming"}
SETTINGS = {
    "primacy_cluster": "shop",
    "primacy_azs": ["a", "b", "c"],
    "primacy_app_host": False,
    "primacy_egress": "nat-gateway",
}


def instance(name, role="db", *, state="running", zone="", tags=None, **fields):
    return {
        "InstanceId": f"i-{name}",
        "Tags": tag_list({"Name": name, ROLE: role} | (tags or {})),
        "State": {"Name": state},
        "LaunchTime": datetime(2025, 1, 1, tzinfo=UTC),
        "Placement": {"AvailabilityZone": zone or {"2": "b", "3": "c"}.get(name[-1], "a")},
        "BlockDeviceMappings": [{"DeviceName": "/dev/sdf", "Ebs": {"VolumeId": f"vol-{name}"}}],
    } | fields


def survey_of(states=HEALTHY, *, silent=(), instances=None, settings=None, **status):
    """db1 holds the lease. `instances` replaces or adds some, and None stands for a terminated one."""
    every = {name: instance(name) for name in states} | (instances or {})
    existing = {name: one for name, one in every.items() if one}
    members = [
        {"name": name, "state": state, "replica": name.startswith("read")} for name, state in states.items()
    ]
    usual = {
        "holder": "db1",
        "mode": "quorum",
        "paused": False,
        "fencing": {"fenced": []},
        "members": members,
    }
    count = sum(name.startswith("db") for name in states)
    values = SETTINGS | {"primacy_node_count": count} | (settings or {})
    return Survey(Settings(values), None, existing, frozenset(existing) - set(silent), "db1", usual | status)


def error_of(check, *arguments):
    try:
        check(*arguments)
    except Failure as failure:
        return failure.name
    return ""
