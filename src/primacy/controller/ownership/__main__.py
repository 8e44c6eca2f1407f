"""Print, as JSON, the resources that have a cluster's names or tags, and whose they are.

Usage: python -m primacy.controller.ownership list|tag, with the request of roles/ownership on standard input.
`list`
changes nothing. `tag` adds the missing tags to what is ours, unless something of a wanted name is foreign.
"""

from __future__ import annotations

import functools
import json
import sys
from typing import Any

import boto3
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError

from primacy.common.ownership import Owner, Resource, Standing
from primacy.controller.ownership import iam, network, services
from primacy.controller.ownership.guard import refusal

FINDERS = {"network": network.resources, "iam": iam.resources, "services": services.resources}
PATIENT = Config(connect_timeout=10, retries={"total_max_attempts": 6, "mode": "standard"})


def find(session: Any, owner: Owner, request: dict[str, Any]) -> list[Resource]:
    @functools.cache
    def client(service: str, region: str = owner.region) -> Any:
        return session.client(service, region_name=region, config=PATIENT)

    return [found for part, finder in FINDERS.items() for found in finder(client, owner, request[part])]


def run(session: Any, owner: Owner, request: dict[str, Any], *, tags: bool) -> dict[str, Any]:
    found = find(session, owner, request)
    problems = [refusal(one, owner) for one in found if one.standing(owner) is Standing.FOREIGN]
    untagged = [one for one in found if one.missing_tags(owner)] if not problems else []
    for resource in untagged if tags else ():
        resource.add_tags(resource.missing_tags(owner))
    return {
        "problems": problems,
        "untagged": [f"{one.kind} {one.name}" for one in untagged],
        "resources": [{"kind": r.kind, "name": r.name, "standing": r.standing(owner).value} for r in found],
    }


def main() -> None:
    request = json.load(sys.stdin)
    owner = Owner.from_environment(request["cluster"], request["region"])
    try:
        json.dump(run(boto3.session.Session(), owner, request, tags=sys.argv[1] == "tag"), sys.stdout)
    except (ClientError, BotoCoreError) as error:  # no answer must never count as "does not exist"
        sys.exit(
            f"OwnershipUnknown: cannot tell which resources belong to the cluster '{owner.cluster}': {error}."
            " HINT: check your credentials, and compare their permissions with `primacy iam-policy`."
        )


if __name__ == "__main__":
    main()
