"""The controller's policy of 0.1.2. That release printed none: its manual has tables of the actions."""

from __future__ import annotations

import json
import re
import subprocess
import uuid
from collections.abc import Collection
from typing import Any

from tests.unit.ec2_lab.test_api_endpoints import DOCUMENT
from tests.unit.roles.region import ROOT

RELEASE = "345bc99b"
ROW = re.compile(r"^\|(?P<title>[^|]*)\| `(?P<service>[\w-]+)` \| (?P<actions>.*) \|$", re.MULTILINE)
# The rows that a controller needs for neither site.yml nor the features of the tests' clusters.
RARELY_NEEDED = (
    "a partner",
    "`restore.yml`",
    "`remove.yml`",
    "`verify_account.yml`",
    "its test of [IAM logins](../how-to/iam-logins.md)",
    "`teardown.yml`",
)


def released_actions(without_rows: Collection[str] = ()) -> list[str]:
    show = ["git", "show", f"{RELEASE}:docs/reference/iam-ports-costs.md"]
    page = subprocess.run(show, cwd=ROOT, capture_output=True, text=True, check=True).stdout

    actions: dict[str, list[str]] = {}
    title = ""
    for row in ROW.finditer(page):
        title = row["title"].strip() or title
        names = re.findall("`(.*?)`", row["actions"])
        actions.setdefault(title, []).extend(f"{row['service']}:{name}" for name in names)

    assert set(without_rows) <= actions.keys()
    return sorted({action for title in actions.keys() - set(without_rows) for action in actions[title]})


def credentials_for(iam: Any, sts: Any, actions: Collection[str]) -> dict[str, str]:
    """Return the credentials of a session that is allowed these actions on everything, and no others."""
    name = f"released-{uuid.uuid4().hex[:6]}"
    statement = {"Effect": "Allow", "Action": list(actions), "Resource": "*"}
    policy = {"Version": "2012-10-17", "Statement": [statement]}
    role = iam.create_role(RoleName=name, AssumeRolePolicyDocument=DOCUMENT)["Role"]
    iam.put_role_policy(RoleName=name, PolicyName="controller", PolicyDocument=json.dumps(policy))
    return dict(sts.assume_role(RoleArn=role["Arn"], RoleSessionName="person")["Credentials"])
