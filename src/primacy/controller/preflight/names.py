"""Checks that AWS accepts the names that a new cluster's resources get from the inventory."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any

from primacy.controller.lease_table import stack_name
from primacy.controller.preflight.findings import Problem

STACK_NAME_CHARS_MAX = 128
TABLE_CHARS_MAX = STACK_NAME_CHARS_MAX - len(stack_name(""))


def problems(request: dict[str, Any]) -> Iterator[Problem]:
    cluster = str(request["cluster"])
    if f"{cluster}-db".startswith("sg-"):
        yield Problem(
            "NameRefusedByAws",
            "primacy_cluster",
            cluster,
            f"another name, because EC2 refuses a security group named {cluster}-db: sg- begins its IDs",
            f"Choose a name such as db-{cluster}.",
        )

    table = str(request["table"])
    if not re.fullmatch(rf"[A-Za-z0-9-]{{3,{TABLE_CHARS_MAX}}}", table):
        yield Problem(
            "NameRefusedByAws",
            "primacy_store_table",
            table,
            f"3 to {TABLE_CHARS_MAX} letters, digits and hyphens, because it names a DynamoDB table and a"
            " CloudFormation stack",
            "Choose such a name, or remove the setting.",
        )
