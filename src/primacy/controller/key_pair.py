"""The cluster's key pair in EC2, which gives new instances their SSH key.

Its tag lists the keys that rotations have revoked, so that outdated secrets cannot bring one back. A key
pair changes only by being deleted, so the instances get a copy of that tag first.
"""

from __future__ import annotations

import base64
import hashlib
from collections.abc import Iterable, Iterator
from functools import partial
from typing import TYPE_CHECKING

from primacy.controller import diff, read_cluster
from primacy.controller.aws import where
from primacy.controller.iam_roles import Change
from primacy.controller.ownership.iam import REMEDY
from primacy_base.common.errors import Failure
from primacy_base.common.ownership import Owner, Standing, tag_list, tag_of, tags_from

if TYPE_CHECKING:
    from mypy_boto3_ec2 import EC2Client
    from mypy_boto3_ec2.type_defs import InstanceTypeDef, KeyPairInfoTypeDef, TagSpecificationTypeDef

REVOKED = "primacy:revoked-keys"
KEPT_REVOKED = 28  # a tag's value has up to 256 characters


def fingerprint(public_key: str) -> str:
    """Return the fingerprint as OpenSSH prints it."""
    digest = hashlib.sha256(base64.b64decode(public_key.split()[1])).digest()
    return f"SHA256:{base64.b64encode(digest).decode().rstrip('=')}"


def find(ec2: EC2Client, owner: Owner, name: str) -> KeyPairInfoTypeDef | None:
    """Raises Failure if the key pair is someone else's."""
    for pair in ec2.describe_key_pairs(Filters=[where("key-name", name)], IncludePublicKey=True)["KeyPairs"]:
        if owner.standing(tags_from(pair.get("Tags"))) is not Standing.OURS:
            remedy = REMEDY.format(cluster=owner.cluster, region=owner.region)
            raise Failure("ResourceTaken", f"the key pair {name} does not belong to this cluster.", remedy)
        return pair
    return None


def refuse_revoked(ec2: EC2Client, owner: Owner, name: str, public_key: str) -> None:
    _refuse(public_key, _revoked(find(ec2, owner, name), _instances(ec2, owner)))


def _instances(ec2: EC2Client, owner: Owner) -> list[InstanceTypeDef]:
    hosts = read_cluster.instances(ec2, owner.cluster)
    return [one for one in hosts if read_cluster.prefix_of(one, owner.cluster)]


def _revoked(pair: KeyPairInfoTypeDef | None, instances: Iterable[InstanceTypeDef]) -> list[str]:
    """Return the revoked keys, the latest first. A key may be repeated."""
    copies = [key for one in instances for key in tag_of(one, REVOKED).split()]
    return copies + (tag_of(pair, REVOKED).split() if pair else [])


def _refuse(public_key: str, revoked: list[str]) -> None:
    if _abbreviated(public_key) in revoked:
        raise Failure(
            "SshKeyRevoked",
            f"this controller's SSH key, {fingerprint(public_key)}, was revoked by a rotation.",
            "copy the secrets directory from the controller that rotated the key. If that is lost, delete"
            " ssh/id_ed25519 here, and run `primacy rotate ssh-key --restart`.",
        )


def changes(
    ec2: EC2Client, owner: Owner, name: str, public_key: str, revoke: Iterable[str] = ()
) -> Iterator[Change]:
    """Yield the calls that give the key pair this key.

    amazon.aws.ec2_key would compare keys by importing one without tags, which a tag policy denies.
    """
    pair = find(ec2, owner, name)
    instances = _instances(ec2, owner)
    revoked = [*map(_abbreviated, revoke), *_revoked(pair, instances)]
    _refuse(public_key, revoked)
    if pair and pair["PublicKey"].split()[:2] == public_key.split()[:2]:  # the rest is a comment
        return

    record = {REVOKED: " ".join(list(dict.fromkeys(revoked))[:KEPT_REVOKED])} if revoked else {}
    if record and instances:
        ids = [one["InstanceId"] for one in instances]
        yield "revoked keys", partial(ec2.create_tags, Resources=ids, Tags=tag_list(record))
    if pair:
        diff.deletion(f"key pair {name}")
        yield "without the old key pair", partial(ec2.delete_key_pair, KeyName=name)

    tags = owner.tags() | record
    tagged: list[TagSpecificationTypeDef] = [{"ResourceType": "key-pair", "Tags": tag_list(tags)}]
    diff.creation(f"key pair {name}")
    material = public_key.encode()
    yield (
        "key pair",
        partial(ec2.import_key_pair, KeyName=name, PublicKeyMaterial=material, TagSpecifications=tagged),
    )


def _abbreviated(public_key: str) -> str:
    return fingerprint(public_key).removeprefix("SHA256:")[:8]
