"""Checks of the role preflight that need no AWS call."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

MAX_BUCKET_NAME_CHARS = 63
_ANY_ACCOUNT_ID = "0" * 12
_REGION = re.compile(r"[a-z]{2}(-[a-z]+)+-[0-9]$")


def listed(values: Iterable[object]) -> str:
    return ", ".join(map(str, values))


def backup_copy_problem(
    copy_region: str, *, cluster: str, region: str, bucket: str, kms_key: str, copy_kms_key: str
) -> str:
    """Return why the backups cannot be copied to `copy_region`, as the end of a sentence, or nothing."""
    if copy_region == region or not _REGION.match(str(copy_region)):
        return f"expected a region other than {region}. HINT: use a name such as eu-west-1"

    if bucket != "create":
        return (
            "but primacy_backup_bucket is your own bucket."
            " HINT: set up its replication yourself, and restore with restore_bucket"
        )

    if len(f"primacy-{cluster}-{_ANY_ACCOUNT_ID}-{copy_region}-copy") > MAX_BUCKET_NAME_CHARS:
        return (
            f"but the bucket name for that region would exceed {MAX_BUCKET_NAME_CHARS} characters."
            " HINT: choose a region with a shorter name"
        )

    if kms_key and not re.match(f"arn:[a-z-]+:kms:{copy_region}:", str(copy_kms_key)):
        return (
            "but the backups have a KMS key."
            " HINT: set primacy_backup_copy_kms_key to the ARN of a key in that region"
        )

    if copy_kms_key and not kms_key:
        return (
            "but only the copy has a KMS key."
            " HINT: set primacy_backup_kms_key, too, or remove primacy_backup_copy_kms_key"
        )
    return ""


def account_copy_problem(
    copy_bucket: str, *, account: object, region: str, bucket: str, kms_key: str, copy_kms_key: str
) -> str:
    """Return why the backups cannot be copied to another account's bucket in `region`, or nothing."""
    if not copy_bucket:
        return (
            "primacy_backup_copy_bucket is not set."
            " HINT: set both it and primacy_backup_copy_account (docs/how-to/protect-backups.md)"
        )
    if not re.fullmatch(r"[a-z0-9][a-z0-9-]{1,61}[a-z0-9]", str(copy_bucket)):
        return (
            f"primacy_backup_copy_bucket is '{copy_bucket}', expected the name of the other account's bucket."
            " HINT: write the name alone, without s3://. It may have lowercase letters, digits and hyphens"
        )

    if not re.fullmatch(r"[0-9]{12}", str(account)):
        return (
            f"primacy_backup_copy_account is '{account}', expected the account that owns {copy_bucket}."
            " HINT: write its 12 digits in quotes, without hyphens"
        )

    if not _REGION.match(str(region)):
        return f"primacy_backup_copy_region is '{region}'. HINT: use a name such as eu-west-1"

    if bucket != "create":
        return (
            "primacy_backup_copy_bucket is set, but primacy_backup_bucket is your own bucket."
            " HINT: set up its replication yourself, and restore with restore_bucket"
        )

    is_owners_key = re.match(f"arn:[a-z-]+:kms:{region}:{account}:key/", str(copy_kms_key))
    if (kms_key or copy_kms_key) and not (kms_key and is_owners_key):
        return (
            f"primacy_backup_kms_key is '{kms_key}' and primacy_backup_copy_kms_key is '{copy_kms_key}'."
            f" HINT: set both or neither. The second is the ARN of a key of the account {account} in"
            f" {region}, so that the copy stays readable without this account"
        )
    return ""


def network_ids(
    vpc_id: str, *, private: Sequence[object], public: Sequence[object], route_tables: Sequence[object]
) -> list[dict[str, str]]:
    """Return each ID of an existing network with its setting, and the prefix that it must have."""
    settings = (
        ("primacy_vpc_id", "vpc", [vpc_id] if vpc_id else []),
        ("primacy_private_subnet_ids", "subnet", private),
        ("primacy_public_subnet_ids", "subnet", public),
        ("primacy_shared_route_table_ids", "rtb", route_tables),
    )
    return [{"setting": name, "kind": kind, "id": str(one)} for name, kind, ids in settings for one in ids]


def differing_instance_types(
    hosts: Sequence[str], hostvars: Mapping[str, Any], types_by_role: Mapping[str, str]
) -> list[str]:
    """Return a phrase for each host whose instance type is not the inventory's."""
    phrases = []
    for name in sorted(hosts):
        actual = hostvars[name]["ec2_instance_type"]
        wanted = types_by_role.get(hostvars[name].get("primacy_role"), actual)
        if actual != wanted:
            phrases.append(f"{name} is {actual}, the inventory says {wanted}")
    return phrases


def replay_delays(nodes: Sequence[str], hostvars: Mapping[str, Any], shared_min: object) -> dict[str, Any]:
    """Return each node's replay delay: its own, or else the one that all nodes share."""
    return {
        node: hostvars[node].get("postgresql_replay_delay_min", shared_min)
        if node in hostvars
        else shared_min
        for node in nodes
    }
