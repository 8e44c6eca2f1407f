"""Credentials with only some permissions, which the lab's IAM enforces."""

from __future__ import annotations

import json
import uuid
from collections.abc import Collection
from typing import Any

from tests.unit.ec2_lab.test_api_endpoints import DOCUMENT


def credentials_for(
    iam: Any, sts: Any, actions: Collection[str], denied: Collection[str] = ()
) -> dict[str, str]:
    """Return the credentials of a session that is allowed these actions, except the `denied`."""
    name = f"limited-{uuid.uuid4().hex[:6]}"
    effects = {"Allow": list(actions), "Deny": list(denied)}
    statements = [
        {"Effect": effect, "Action": listed, "Resource": "*"} for effect, listed in effects.items() if listed
    ]
    policy = {"Version": "2012-10-17", "Statement": statements}
    role = iam.create_role(RoleName=name, AssumeRolePolicyDocument=DOCUMENT)["Role"]
    iam.put_role_policy(RoleName=name, PolicyName="controller", PolicyDocument=json.dumps(policy))
    return dict(sts.assume_role(RoleArn=role["Arn"], RoleSessionName="person")["Credentials"])
