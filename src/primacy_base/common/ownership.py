"""The rule of ownership: a resource is ours, shared or foreign (docs/reference/ownership.md)."""

from __future__ import annotations

import json
import os
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from enum import Enum
from typing import Any

CLUSTER = "primacy:cluster"
REGION = "primacy:region"
ROLE = "primacy:role"
# The roles of instances that are not in the inventory: before and after `primacy replace` exchanges them.
SPARE = "spare"
REPLACED = "replaced"
USER = "primacy:used-by:"  # followed by a cluster's name; the value is its region
RELEASED_USER = "true"  # the value on the witnesses of released clusters
BEHIND = "primacy:behind-"  # followed by the part that `primacy apply --only` did not bring to a host

Tags = Mapping[str, str]


class Standing(Enum):
    OURS = "ours"  # this cluster changes and deletes it
    SHARED = "shared"  # it records its users, and the last one deletes it
    FOREIGN = "foreign"  # used only where the inventory names it, and never deleted


@dataclass(frozen=True)
class Owner:
    """A cluster, and the `primacy_tags` that everything it creates must have."""

    cluster: str
    region: str
    custom_tags: Tags = field(default_factory=dict)

    @classmethod
    def from_environment(cls, cluster: str, region: str) -> Owner:
        """Tasks pass `primacy_tags` to a program with `environment: "{{ primacy_tag_environment }}"`."""
        return cls(cluster, region, json.loads(os.environ.get("PRIMACY_TAGS", "{}")))

    def tags(self) -> dict[str, str]:
        """Return the tags of a resource that is ours, as `primacy_own_tags` in the playbooks."""
        return {**self.custom_tags, CLUSTER: self.cluster, REGION: self.region}

    def bucket(self, account: str) -> str:
        """Return the name of the bucket that `primacy_backup_bucket: create` makes."""
        return f"primacy-{self.cluster}-{account}-{self.region}"

    def shared_tags(self) -> dict[str, str]:
        """Return the tags with which this cluster creates a shared resource."""
        return {**self.custom_tags, **self.user_tag()}

    def user_tag(self) -> dict[str, str]:
        """Return the tag that records this cluster as a user of a shared resource."""
        return {USER + self.cluster: self.region}

    def standing(self, tags: Tags) -> Standing:
        """A resource without a region tag is from a release, and belongs to the region it was found in.

        The caller must supply the region of a global resource, such as an IAM role.
        """
        if any(key.startswith(USER) for key in tags):
            return Standing.SHARED
        is_ours = tags.get(CLUSTER) == self.cluster and tags.get(REGION, self.region) == self.region
        return Standing.OURS if is_ours else Standing.FOREIGN

    def uses(self, tags: Tags) -> bool:
        return tags.get(USER + self.cluster) in (self.region, RELEASED_USER)

    def other_users(self, tags: Tags) -> list[str]:
        ours = USER + self.cluster if self.uses(tags) else ""
        return sorted(key.removeprefix(USER) for key in tags if key.startswith(USER) and key != ours)


@dataclass(frozen=True)
class Resource:
    """An existing resource that has one of the cluster's names, or its tag."""

    kind: str  # in AWS's words, such as "IAM role"
    name: str
    tags: Tags
    add_tags: Callable[[dict[str, str]], object]
    remedy: str = ""  # what to do if it is foreign
    may_be_shared: bool = False
    # The tags that a release did not write, as far as something other than the name proves them.
    implied_tags: Tags = field(default_factory=dict)

    def standing(self, owner: Owner) -> Standing:
        standing = owner.standing({**self.implied_tags, **self.tags})
        return Standing.FOREIGN if standing is Standing.SHARED and not self.may_be_shared else standing

    def missing_tags(self, owner: Owner) -> dict[str, str]:
        """On a shared resource, a tag keeps the value that another cluster gave it."""
        standing = self.standing(owner)
        if standing is Standing.OURS:
            return {key: value for key, value in owner.tags().items() if self.tags.get(key) != value}
        if standing is Standing.SHARED and owner.uses({**self.implied_tags, **self.tags}):
            return {key: value for key, value in owner.shared_tags().items() if key not in self.tags}
        return {}


def tags_from(listed: Iterable[Mapping[str, Any]] | None, key: str = "Key", value: str = "Value") -> Tags:
    """Convert AWS's list of tags. KMS calls the fields TagKey and TagValue."""
    return {tag[key]: tag.get(value, "") for tag in listed or ()}


def tag_of(resource: Mapping[str, Any], key: str) -> str:
    """Return one tag of a resource as EC2 describes it; empty if it is missing."""
    return tags_from(resource.get("Tags")).get(key, "")


def tag_list(tags: Tags, key: str = "Key", value: str = "Value") -> list[Any]:
    """Return tags as AWS takes them. Each service's model has its own type for the same two fields."""
    return [{key: name, value: text} for name, text in tags.items()]
