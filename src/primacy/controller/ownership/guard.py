"""Applies the rule in the programs that create, change or delete a resource."""

from __future__ import annotations

from primacy_base.common.errors import Failure
from primacy_base.common.ownership import CLUSTER, REGION, USER, Owner, Resource, Standing

# Implied by a shared resource that Primacy created, whichever clusters use it.
SOME_USER = {USER + "*": ""}


class Taken(Failure):
    """A resource of a wanted name is foreign."""

    def __init__(self, resource: Resource, owner: Owner) -> None:
        super().__init__("ResourceTaken", *objection(resource, owner))
        self.resource = resource


def objection(resource: Resource, owner: Owner) -> tuple[str, str]:
    """Return why a foreign resource is in the way, and the remedy."""
    tags = {**resource.implied_tags, **resource.tags}
    whose = f"it lacks the tag {CLUSTER}={owner.cluster}"
    if users := [f"'{key.removeprefix(USER)}' ({tags[key]})" for key in sorted(tags) if key.startswith(USER)]:
        whose = f"it is used by {', '.join(users)}"
    elif CLUSTER in tags:
        whose = f"it belongs to the cluster '{tags[CLUSTER]}' in {tags.get(REGION, owner.region)}"
    return (
        f"the {resource.kind} {resource.name} has a name that the cluster needs, but {whose}.",
        resource.remedy or "choose another primacy_cluster.",
    )


def is_foreign(resource: Resource | None, owner: Owner) -> bool:
    return resource is not None and resource.standing(owner) is Standing.FOREIGN


def is_ours(resource: Resource | None, owner: Owner) -> bool:
    return resource is not None and resource.standing(owner) is Standing.OURS


def refuse_foreign(owner: Owner, *resources: Resource | None) -> None:
    """Raise Taken for the first that is foreign. None stands for a resource that does not exist."""
    for resource in resources:
        if resource and is_foreign(resource, owner):
            raise Taken(resource, owner)


def complete_tags(resource: Resource | None, owner: Owner) -> bool:
    """Add the missing tags. True if any were added."""
    missing = resource.missing_tags(owner) if resource else {}
    if not (resource and missing):
        return False
    resource.add_tags(missing)
    return True
