"""Finds and creates a cluster's KMS keys, which are never deleted. An alias belongs to its key's owner."""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING

from primacy.controller.aws import DENIED, items, once_visible, unless
from primacy.controller.ownership.guard import is_ours, refuse_foreign
from primacy_base.common.ownership import Owner, Resource, Tags, tag_list, tags_from

if TYPE_CHECKING:
    from mypy_boto3_kms import KMSClient
    from mypy_boto3_kms.type_defs import KeyMetadataTypeDef

MISSING = "NotFoundException"


@dataclass(frozen=True, slots=True)
class Key:
    alias: str
    description: str  # with the tags, it identifies a key that has no alias yet


def for_volumes(cluster: str) -> Key:
    return Key(f"alias/primacy-{cluster}", f"Volumes of the Primacy cluster {cluster}")


def for_secrets(cluster: str) -> Key:
    return Key(f"alias/primacy/{cluster}/secrets", f"Secrets of the Primacy cluster {cluster}")


def find(kms: KMSClient, key: Key) -> Resource | None:
    found = _describe(kms, key.alias)
    return _resource(kms, key, found) if found else None


def look_up(kms: KMSClient, owner: Owner, key: Key) -> KeyMetadataTypeDef | None:
    """Return the key's metadata, if the alias exists. Raises Taken."""
    if found := _describe(kms, key.alias):
        refuse_foreign(owner, _resource(kms, key, found))
    return found


def create(kms: KMSClient, owner: Owner, key: Key, policy: str) -> KeyMetadataTypeDef:
    """Create the key, or complete the one that an interrupted run left. Returns its metadata.

    The alias comes last, so it marks a complete key.
    """
    tags = tag_list(owner.tags(), "TagKey", "TagValue")
    created = (
        _unfinished(kms, owner, key)
        or kms.create_key(Description=key.description, Policy=policy, Tags=tags)["KeyMetadata"]
    )
    once_visible(kms.enable_key_rotation, KeyId=created["KeyId"])
    name_it = partial(kms.create_alias, AliasName=key.alias, TargetKeyId=created["KeyId"])
    once_visible(partial(unless, name_it, "AlreadyExistsException"))
    named = once_visible(kms.describe_key, KeyId=key.alias)["KeyMetadata"]
    if named["Arn"] != created["Arn"]:
        refuse_foreign(owner, _resource(kms, key, named))
    return named


def _describe(kms: KMSClient, name: str, *hidden_by: str) -> KeyMetadataTypeDef | None:
    found = unless(lambda: kms.describe_key(KeyId=name), MISSING, *hidden_by)
    return found["KeyMetadata"] if found else None


def _resource(kms: KMSClient, key: Key, found: KeyMetadataTypeDef) -> Resource:
    paginator = kms.get_paginator("list_resource_tags")
    listed = once_visible(
        lambda: items(paginator.paginate(KeyId=found["KeyId"]), lambda page: page.get("Tags"))
    )
    tags = tags_from(listed, "TagKey", "TagValue")

    def add_tags(missing: Tags) -> None:
        # KMS refuses it while a deletion is pending, and the run must go on to cancel that.
        if found["KeyState"] != "PendingDeletion":
            kms.tag_resource(KeyId=found["KeyId"], Tags=tag_list(missing, "TagKey", "TagValue"))

    return Resource("KMS key", key.alias, tags, add_tags)


def _unfinished(kms: KMSClient, owner: Owner, key: Key) -> KeyMetadataTypeDef | None:
    """Other people's keys may refuse to be described, and a policy may not allow the listing."""
    pages = kms.get_paginator("list_keys").paginate()
    for listed in unless(lambda: items(pages, lambda page: page.get("Keys")), *DENIED) or ():
        found = _describe(kms, listed["KeyId"], *DENIED)
        if found is None:
            continue
        is_alike = (found.get("Description"), found.get("KeyState")) == (key.description, "Enabled")
        if is_alike and is_ours(_resource(kms, key, found), owner):
            return found
    return None
