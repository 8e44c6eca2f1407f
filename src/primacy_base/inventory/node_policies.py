"""Assembles and measures the inline IAM policies of the nodes' role."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from typing import Any

from ..common.policy_expiry import expiring

Policy = Mapping[str, Any]
CHARS_MAX = 10240  # of all inline policies of one role


def inline_policies(
    agent: Policy, s3_statements: Sequence[Policy], *, rotation: Policy | None, partner: Policy | None
) -> dict[str, Policy]:
    """Return the policies by name. An empty one is to be deleted, and one that is None is left alone."""
    policies: dict[str, Policy] = {
        "failover-agent": {**agent, "Statement": [*agent["Statement"], *s3_statements]}
    }
    if rotation is not None:
        policies["rotation"] = rotation
    if partner is not None:
        policies["partner"] = partner if partner["Statement"] else {}
    return policies


def with_expiry(policy: Policy) -> Policy:
    """Return the policy as the action `temporary_policy` grants it."""
    granted: Policy = json.loads(expiring(json.dumps(policy), 0))
    return granted


def policy_sizes(policies: Mapping[str, Policy]) -> dict[str, int]:
    """Return the characters of each policy that is not empty. IAM does not count white space."""
    return {name: len(json.dumps(policy).replace(" ", "")) for name, policy in policies.items() if policy}


def policy_excess(sizes: Mapping[str, int]) -> str:
    """Describe policies of these sizes if they exceed IAM's limit; empty if they fit."""
    total = sum(sizes.values())
    if total <= CHARS_MAX:
        return ""

    parts = ", ".join(f"{name} {size}" for name, size in sizes.items())
    return f"{total} characters ({parts}), and IAM allows {CHARS_MAX}"


def longest_values(
    region: str, route_tables: int, writer_name: str, partner: Mapping[str, str] | None
) -> dict[str, Any]:
    """Return a value of the greatest length for each one in the policies that AWS has yet to assign."""
    account = "123456789012"
    bucket = "b" * 63
    kms_key = f"arn:aws:kms:{region}:{account}:key/{'k' * 36}"

    description: dict[str, Any] = {}
    if partner:
        backup = {"bucket": bucket, "stanza": f"{partner['cluster']}-g99", "kms_key": kms_key}
        description = {"cluster": partner["cluster"], "region": partner["region"], "backup": backup}

    return {
        "account": account,
        "bucket": bucket,
        "kms_key": kms_key,
        "volume_keys": [kms_key, kms_key],  # the default key may have changed once
        "route_table_ids": [f"rtb-{'f' * 17}"] * route_tables,
        "writer_record": {"zone_id": "Z" * 32, "name": writer_name} if writer_name else {},
        "partner": description,
    }
