"""The IAM role with which S3 replicates a cluster's backups to their copy."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING, Any

from primacy.controller import diff
from primacy.controller.aws import once_visible, unless
from primacy.controller.backup_destination import KEY_USES, OWNER_OVERRIDE, REPLICATION
from primacy.controller.delete_iam_roles import delete_role
from primacy.controller.ownership.guard import is_ours, refuse_foreign
from primacy_base.common.ownership import REGION, Owner, Resource, tag_list, tags_from

if TYPE_CHECKING:
    from mypy_boto3_iam import IAMClient
    from mypy_boto3_iam.type_defs import CreateRoleRequestTypeDef

POLICY = "replication"
MISSING = "NoSuchEntity"
TRUST = {"Effect": "Allow", "Principal": {"Service": "s3.amazonaws.com"}, "Action": "sts:AssumeRole"}
_SOURCE = re.compile(r':::primacy-[a-z0-9-]+-\d{12}-([a-z0-9-]+)"')


def name_of(iam_prefix: str) -> str:
    return f"{iam_prefix}-backup-copy"


def find(iam: IAMClient, name: str) -> Resource | None:
    """A released role has no region tag, but its policy names the source bucket, and that its region."""
    response = unless(lambda: iam.get_role(RoleName=name), MISSING)
    if response is None:
        return None

    tags = tags_from(response["Role"].get("Tags"))
    source = None if REGION in tags else _SOURCE.search(json.dumps(_policy(iam, name)))
    return Resource(
        "IAM role",
        name,
        tags,
        lambda missing: iam.tag_role(RoleName=name, Tags=tag_list(missing)),
        "IAM's names are unique in an account, so choose another primacy_iam_prefix.",
        implied_tags={REGION: source[1]} if source else {},
    )


def settle(
    iam: IAMClient, owner: Owner, copy: Mapping[str, str], wanted: dict[str, Any], *, dry: bool = False
) -> Iterator[str]:
    """Apply and yield each change. An existing role keeps its path, which IAM cannot change. Raises Taken."""
    name = name_of(copy["iam_prefix"])
    role = find(iam, name)
    refuse_foreign(owner, role)

    if role is None:
        diff.creation(f"IAM role {name}")
        if dry:
            yield "role"
            return
        _create(iam, owner, name, copy)
        yield "role"
    elif copy["iam_boundary"]:
        yield from _settle_boundary(iam, name, copy["iam_boundary"], dry=dry)

    present = _policy(iam, name)
    if present != wanted:
        diff.change(f"IAM role {name}", f"policy {POLICY}", present, wanted)
        if not dry:
            once_visible(
                iam.put_role_policy, RoleName=name, PolicyName=POLICY, PolicyDocument=json.dumps(wanted)
            )
        yield "role's policy"


def _create(iam: IAMClient, owner: Owner, name: str, copy: Mapping[str, str]) -> None:
    request: CreateRoleRequestTypeDef = {
        "RoleName": name,
        "Path": copy["iam_path"],
        "Description": f"S3 copies the backups of {owner.cluster} to {copy['region']}",
        "AssumeRolePolicyDocument": json.dumps({"Version": "2012-10-17", "Statement": [TRUST]}),
        "Tags": tag_list(owner.tags()),
    }
    if copy["iam_boundary"]:
        request["PermissionsBoundary"] = copy["iam_boundary"]

    iam.create_role(**request)
    iam.get_waiter("role_exists").wait(RoleName=name)


def _settle_boundary(iam: IAMClient, name: str, boundary: str, *, dry: bool) -> Iterator[str]:
    role = iam.get_role(RoleName=name)["Role"]
    present = role.get("PermissionsBoundary", {}).get("PermissionsBoundaryArn")
    if present != boundary:
        diff.change(f"IAM role {name}", "permissions boundary", present, boundary)
        if not dry:
            iam.put_role_permissions_boundary(RoleName=name, PermissionsBoundary=boundary)
        yield "boundary"


def delete(iam: IAMClient, owner: Owner, name: str) -> Iterator[str]:
    """Delete the role if it is ours."""
    if not is_ours(find(iam, name), owner):
        return
    delete_role(iam, name)
    yield "role deleted"


def policy_for(source: Mapping[str, str], copy: Mapping[str, str]) -> dict[str, Any]:
    """Return the role's policy. Each side has a `bucket`, a `region` and a `kms_key`, which may be empty."""
    statements = []
    if source["kms_key"]:
        statements.append(_allow_key("DecryptThroughS3", ["kms:Decrypt"], source))
    if copy["kms_key"]:
        statements.append(_allow_key("EncryptThroughS3", KEY_USES, copy))

    bucket = f"arn:aws:s3:::{source['bucket']}"
    reads = ["s3:GetObjectVersionForReplication", "s3:GetObjectVersionAcl", "s3:GetObjectVersionTagging"]
    writes = [*REPLICATION, OWNER_OVERRIDE] if copy.get("account") else REPLICATION
    statements += [
        _allow("FindBackups", ["s3:GetReplicationConfiguration", "s3:ListBucket"], bucket),
        _allow("ReadBackups", reads, f"{bucket}/*"),
        _allow("WriteCopies", writes, f"arn:aws:s3:::{copy['bucket']}/*"),
    ]
    return {"Version": "2012-10-17", "Statement": statements}


def _allow(sid: str, actions: list[str], resource: str) -> dict[str, Any]:
    return {"Sid": sid, "Effect": "Allow", "Action": actions, "Resource": resource}


def _allow_key(sid: str, actions: list[str], side: Mapping[str, str]) -> dict[str, Any]:
    through_s3 = {"StringEquals": {"kms:ViaService": f"s3.{side['region']}.amazonaws.com"}}
    return _allow(sid, actions, side["kms_key"]) | {"Condition": through_s3}


def _policy(iam: IAMClient, name: str) -> object:
    response = unless(lambda: iam.get_role_policy(RoleName=name, PolicyName=POLICY), MISSING)
    return response["PolicyDocument"] if response else None
