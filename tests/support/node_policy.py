"""The policy of the nodes' role, as roles/provision gives it."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any

from jinja2 import Environment

from primacy_base.inventory import defaults
from rehearsal.cluster import ROOT

TEMPLATE = ROOT / "roles/provision/templates/node-policy.json.j2"


def statements(
    cluster: str,
    table: str,
    method: str = "none",
    kms_key: str = "",
    named: Mapping[str, list[str]] | None = None,
    max_gib: int = 0,
    replicas: bool = False,
) -> list[dict[str, Any]]:
    """`named`: ids of route tables and subnets that were there before the cluster."""
    text = (
        Environment(autoescape=False)  # noqa: S701  # JSON
        .from_string(TEMPLATE.read_text())
        .render(
            primacy_region="eu-central-1",
            primacy_cluster=cluster,
            primacy_store_table=table,
            provision_fencing_method=method,
            primacy_kms_key=kms_key,
            primacy_egress=defaults.literals()["primacy_egress"],
            provision_has_replicas=replicas,
            primacy_data_volume_max_gib=max_gib,
            **named or {},
        )
    )
    found: list[dict[str, Any]] = json.loads(text)["Statement"]
    return found


def of_backups(bucket: str, kms_key: str = "") -> list[dict[str, Any]]:
    """The policy that nodes get beside it where there are backups."""
    text = (
        Environment(autoescape=False)  # noqa: S701  # JSON
        .from_string((TEMPLATE.parent / "backup-policy.json.j2").read_text())
        .render(
            primacy_region="eu-central-1",
            provision_backup_bucket_name=bucket,
            primacy_backup_kms_key=kms_key,
        )
    )
    found: list[dict[str, Any]] = json.loads(text)["Statement"]
    return found
