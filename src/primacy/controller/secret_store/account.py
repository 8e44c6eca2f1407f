"""A cluster's KMS key and secrets in its AWS account. Every write of a secret is a compare-and-swap."""

from __future__ import annotations

import json
import threading
import uuid
from dataclasses import dataclass
from typing import TYPE_CHECKING, TypedDict

from botocore.config import Config
from botocore.exceptions import ClientError

from primacy.controller import aws
from primacy.controller.aws import code_of, unless, where
from primacy.controller.ownership import keys
from primacy.controller.ownership.guard import is_foreign, objection
from primacy.controller.secret_store import Refused
from primacy_base.common.ownership import Owner, Resource, tag_list, tags_from

if TYPE_CHECKING:
    from boto3.session import Session
    from mypy_boto3_secretsmanager import SecretsManagerClient
    from mypy_boto3_secretsmanager.type_defs import DescribeSecretResponseTypeDef

CURRENT = "AWSCURRENT"
PREVIOUS = "AWSPREVIOUS"
PENDING = "AWSPENDING"
STAGED = "PRIMACYSTAGED"  # AWSPENDING belongs to the rotation of passwords
RECOVERY_DAYS = 30


class _Content(TypedDict, total=False):
    SecretString: str
    SecretBinary: bytes


def find_secret(manager: SecretsManagerClient, name: str, owner: Owner) -> Resource | None:
    """Our own is left out while it is scheduled for deletion, because it cannot be tagged then."""
    response = unless(lambda: manager.describe_secret(SecretId=name), "ResourceNotFoundException")
    found = _resource(manager, response) if response else None
    return found if response and (not response.get("DeletedDate") or is_foreign(found, owner)) else None


def _resource(manager: SecretsManagerClient, response: DescribeSecretResponseTypeDef) -> Resource:
    return Resource(
        "secret",
        response["Name"],
        tags_from(response.get("Tags")),
        lambda tags: manager.tag_resource(SecretId=response["ARN"], Tags=tag_list(tags)),
    )


class Account:
    """The AWS clients for one cluster."""

    def __init__(self, session: Session, cluster: str, config: Config = aws.PATIENT) -> None:
        self.cluster = cluster
        self.region = str(session.region_name)
        self.owner = Owner.from_environment(cluster, self.region)
        self.tags = tag_list(self.owner.tags())
        self._key_arn = ""
        self._key_lock = threading.Lock()  # two threads would each create a key
        self.client = aws.clients(session, config)

    def secret(self, name: str) -> Secret:
        return Secret(self, f"primacy/{self.cluster}/{name}")

    def remains(self) -> list[str]:
        """Return the IDs of the cluster's instances and volumes. A new cluster has none."""
        ec2 = self.client("ec2")
        ours = where("tag:primacy:cluster", self.cluster)
        kept = where("status", "available")
        instances = [one["InstanceId"] for one in aws.instances(ec2, Filters=[ours, aws.NOT_TERMINATED])]
        return instances + [one["VolumeId"] for one in aws.volumes(ec2, ours, kept)]

    def key(self) -> str:
        """Return the ARN of the secrets' KMS key, which is created if it is missing and is never deleted."""
        with self._key_lock:
            if not self._key_arn:
                kms = self.client("kms")
                key = keys.for_secrets(self.cluster)
                found = keys.look_up(kms, self.owner, key)
                found = found or keys.create(kms, self.owner, key, json.dumps(self._key_policy()))
                self._key_arn = found["Arn"]
        return self._key_arn

    def _key_policy(self) -> dict[str, object]:
        _, partition, _, _, number, _ = self.client("sts").get_caller_identity()["Arn"].split(":", 5)
        services = [f"{service}.{self.region}.amazonaws.com" for service in ("secretsmanager", "ssm")]
        account = {
            "Sid": "TheAccountDecidesByItsOwnPolicies",
            "Effect": "Allow",
            "Principal": {"AWS": f"arn:{partition}:iam::{number}:root"},
            "Action": "kms:*",
            "Resource": "*",
        }
        only_through_services = {
            "Sid": "OnlyThroughSecretsManagerAndParameterStore",
            "Effect": "Deny",
            "Principal": {"AWS": "*"},
            "Action": ["kms:Decrypt", "kms:Encrypt", "kms:GenerateDataKey*", "kms:ReEncrypt*"],
            "Resource": "*",
            "Condition": {"StringNotEquals": {"kms:ViaService": services}},
        }
        return {"Version": "2012-10-17", "Statement": [account, only_through_services]}


@dataclass(frozen=True, slots=True)
class Version:
    id: str
    value: bytes


@dataclass(frozen=True, slots=True)
class Described:
    is_deleted: bool
    labels: dict[str, str]  # staging label: version ID


@dataclass(frozen=True, slots=True)
class Secret:
    """One secret. Its methods raise ClientError or BotoCoreError when AWS gives no clear answer."""

    account: Account
    name: str

    @property
    def _client(self) -> SecretsManagerClient:
        return self.account.client("secretsmanager")

    def describe(self) -> Described | None:
        """Raises Refused if the secret is foreign, as does every method that would change it."""
        try:
            response = self._client.describe_secret(SecretId=self.name)
        except self._client.exceptions.ResourceNotFoundException:
            return None
        if is_foreign(found := _resource(self._client, response), self.account.owner):
            raise Refused("ResourceTaken", *objection(found, self.account.owner))
        versions = response.get("VersionIdsToStages", {})
        labels = {label: version for version in versions for label in versions[version]}
        return Described(bool(response.get("DeletedDate")), labels)

    def read(self) -> Version | None:
        """Return the current version, or None if AWS says that the secret is missing or deleted."""
        try:
            response = self._client.get_secret_value(SecretId=self.name, VersionStage=CURRENT)
        except ClientError as error:
            if code_of(error) in ("ResourceNotFoundException", "InvalidRequestException"):
                described = self.describe()
                if described is None or described.is_deleted:
                    return None
            raise
        return Version(
            response["VersionId"], response.get("SecretBinary") or response["SecretString"].encode()
        )

    def write(self, value: str | bytes, replaces: str | None, version: str = "") -> str:
        """Make `value` current if `replaces` still is, or if None, create the secret. Returns the version."""
        version = version or str(uuid.uuid4())
        content: _Content = {"SecretString": value} if isinstance(value, str) else {"SecretBinary": value}
        try:
            if replaces is None:
                self._client.create_secret(
                    Name=self.name,
                    KmsKeyId=self.account.key(),
                    Tags=self.account.tags,
                    ClientRequestToken=version,
                    **content,
                )
            else:
                self.describe()
                self._client.put_secret_value(
                    SecretId=self.name, ClientRequestToken=version, VersionStages=[STAGED], **content
                )
                self.move(CURRENT, replaces, version)
        except ClientError as error:
            if code_of(error) not in ("ResourceExistsException", "InvalidParameterException"):
                raise
            described = self.describe()
            current = described.labels.get(CURRENT) if described else None
            if current == replaces:
                raise
            if current != version:  # otherwise a retry found its own first attempt
                raise self.changed_meanwhile() from error
        return version

    def move(self, label: str, source: str, target: str) -> None:
        self._client.update_secret_version_stage(
            SecretId=self.name, VersionStage=label, RemoveFromVersionId=source, MoveToVersionId=target
        )

    def restore(self) -> None:
        self.describe()
        self._client.restore_secret(SecretId=self.name)

    def delete(self) -> bool:
        """Schedule the deletion. False if there was nothing of ours to delete."""
        try:
            described = self.describe()
        except Refused:
            return False
        if described is None or described.is_deleted:
            return False
        self._client.delete_secret(SecretId=self.name, RecoveryWindowInDays=RECOVERY_DAYS)
        return True

    def changed_meanwhile(self) -> Refused:
        return Refused(
            "SecretChangedMeanwhile",
            f"somebody else changed the secret {self.name} during this run. It was not overwritten.",
            "wait until the other run has ended, then repeat the command.",
        )
