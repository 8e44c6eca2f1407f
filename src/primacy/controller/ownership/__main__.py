"""List the resources that have a cluster's names or tags, and whose they are, for roles/ownership.

The step `list` changes nothing. `tag` adds the missing tags to ours, unless a wanted name is foreign.
With `dry`, it only names them.
"""

from __future__ import annotations

from typing import Any

from primacy.controller import aws, diff, program, threads
from primacy.controller.aws import Client
from primacy.controller.ownership import iam, network, services
from primacy.controller.ownership.guard import Taken, complete_tags
from primacy_base.common.ownership import Owner, Standing

FINDERS = {"network": network.resources, "iam": iam.resources, "services": services.resources}


def run(client: Client, owner: Owner, request: dict[str, Any], *, tags: bool) -> dict[str, Any]:
    parts = threads.each(lambda part: list(FINDERS[part](client, owner, request[part])), FINDERS)
    found = [one for part in parts for one in part]
    problems = [str(Taken(one, owner)) for one in found if one.standing(owner) is Standing.FOREIGN]
    untagged = [one for one in found if one.missing_tags(owner)] if not problems else []
    for one in untagged:
        missing = one.missing_tags(owner)
        diff.change(f"{one.kind} {one.name}", "tags", {key: one.tags.get(key) for key in missing}, missing)
    if tags:
        untagged = [one for one in untagged if complete_tags(one, owner)]
    # AWS lists them in any order. A teardown relies on the role PREFIX-db coming before -host and -mon.
    found.sort(key=lambda one: (one.kind, one.name))
    return {
        "problems": problems,
        "untagged": [f"{one.kind} {one.name}" for one in untagged],
        "resources": [{"kind": r.kind, "name": r.name, "standing": r.standing(owner).value} for r in found],
    }


def main(step: str, dry: bool = False, **request: Any) -> dict[str, Any]:
    owner = Owner.from_environment(request["cluster"], request["region"])
    action = f"cannot tell which resources belong to the cluster '{owner.cluster}'"
    hint = "check your credentials, and compare their permissions with `primacy iam-policy`."
    with aws.failing_as("OwnershipUnknown", hint, action):  # no answer must never count as "does not exist"
        return run(aws.clients(aws.session(owner.region)), owner, request, tags=step == "tag" and not dry)


if __name__ == "__main__":
    program.run(main)
