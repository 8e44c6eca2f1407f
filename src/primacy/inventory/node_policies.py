"""Assembles and measures the inline IAM policies of the nodes' role."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from typing import Any

Policy = Mapping[str, Any]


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


def policy_sizes(policies: Mapping[str, Policy]) -> dict[str, int]:
    """Return the characters of each policy that is not empty. IAM does not count white space."""
    return {name: len(json.dumps(policy).replace(" ", "")) for name, policy in policies.items() if policy}
