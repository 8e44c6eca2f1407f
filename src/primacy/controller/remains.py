"""List what a teardown has left of a cluster in AWS, and how to delete each. Changes nothing.

It asks AWS rather than the inventory, because a feature that was switched off may have left something too.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any

from primacy.controller import aws, backup_bucket, backup_copy, cloudwatch, lease_table, program
from primacy.controller.aws import Client
from primacy.controller.ownership import keys
from primacy.controller.ownership.guard import is_foreign, is_ours
from primacy.controller.secret_store import published
from primacy.controller.secret_store.account import find_secret
from primacy_base.common.ownership import Owner

AGAIN = "repeat the command with -e"
EMPTY = "To delete it with all old versions, choose Empty and then Delete in the S3 console."


@dataclass(frozen=True, slots=True)
class Request:
    table: str
    volumes: Sequence[str] = ()
    copy_region: str = ""
    copy: str = ""  # the bucket to which the backups were replicated until now
    in_use: Sequence[str] = ()  # keys of FINDERS; for the others, the caller may lack permissions or a route


def _volumes(_client: Client, _owner: Owner, request: Request) -> Iterator[str]:
    if request.volumes:
        volumes = ", ".join(request.volumes)
        yield f"The data volumes {volumes}. To delete them, list them in teardown_data_volumes."


def _table(client: Client, owner: Owner, request: Request) -> Iterator[str]:
    table = lease_table.find(client, request.table)[0]
    if table and not is_foreign(table, owner):
        yield f"The DynamoDB table {request.table}. It is deleted with its last cluster's data volumes."


def _buckets(client: Client, owner: Owner, request: Request) -> Iterator[str]:
    account = client("sts").get_caller_identity()["Account"]
    name = owner.bucket(account)
    if (bucket := backup_bucket.find(client("s3"), name)) and not is_foreign(bucket, owner):
        yield f"The backups in the bucket {name}. {EMPTY}"
    replicated_to = re.findall(rf"-{account}-(.+)-copy$", request.copy)
    if request.copy and not replicated_to:
        yield f"The copy of the backups in the bucket {request.copy}. Only its owner can delete it."
    for region in sorted({request.copy_region, *replicated_to} - {""}):
        copy, found = backup_copy.find_copy(client, owner, name, region)
        if found and not is_foreign(found, owner):
            yield f"The copy of the backups in the bucket {copy}, in {region}. {EMPTY}"


def _log_groups(client: Client, owner: Owner, _request: Request) -> Iterator[str]:
    names = cloudwatch.Request(owner.region, owner.cluster)
    resources = cloudwatch.CloudWatch(names, client("cloudwatch"), client("logs")).resources()
    found = [one for one in resources if one.kind == "log group"]
    if groups := [one.name for one in found if is_ours(one, owner)]:
        yield f"The log groups {', '.join(groups)}. To delete them, {AGAIN} teardown_logs=true."


def _secrets(client: Client, owner: Owner, _request: Request) -> Iterator[str]:
    """Each role's secret has a policy that names it. Only deleting the secrets needs ListSecrets."""
    if not keys.find(client("kms"), keys.for_secrets(owner.cluster)):
        return  # it never had any, and the caller may not be allowed to look
    manager = client("secretsmanager")
    iam = client("iam")
    found = [find_secret(manager, f"primacy/{owner.cluster}/controller", owner)]
    for one in published.list_policies(iam).values():
        is_named = one["Path"].endswith(published.policy_path("/", owner.cluster))
        if is_named and (policy := published.find_policy(iam, one)):
            found += [policy.resource, find_secret(manager, policy.secret, owner) if policy.secret else None]
            if policy.names_a_parameter:
                found.append(published.find_parameter(client("ssm"), owner, policy.secret, policy))
    for kind, plural in (("secret", "secrets"), ("parameter", "parameters"), ("IAM policy", "IAM policies")):
        if names := [one.name for one in found if one and one.kind == kind and is_ours(one, owner)]:
            first = "detach them and " if kind == "IAM policy" else ""
            yield f"The {plural} {', '.join(names)}. To delete them, {first}{AGAIN} teardown_secrets=true."


def _keys(client: Client, owner: Owner, _request: Request) -> Iterator[str]:
    kms = client("kms")
    for key in (keys.for_volumes(owner.cluster), keys.for_secrets(owner.cluster)):
        if (found := keys.find(kms, key)) and is_ours(found, owner):
            described = kms.describe_key(KeyId=key.alias)["KeyMetadata"]
            if described["KeyState"] != "PendingDeletion":
                yield (
                    f"The KMS key {key.alias}. Once nothing that it encrypts is needed, run: aws kms"
                    f" schedule-key-deletion --region {owner.region} --key-id {described['KeyId']}"
                )


FINDERS: dict[str, Callable[[Client, Owner, Request], Iterator[str]]] = {
    "data volumes": _volumes,
    "table": _table,
    "buckets": _buckets,
    "log groups": _log_groups,
    "secrets": _secrets,
    "KMS keys": _keys,
}


def remains(client: Client, owner: Owner, request: Request) -> list[str]:
    """Return one line for each thing that remains, and for each kind in use that could not be looked up."""
    lines: list[str] = []
    for kind, finder in FINDERS.items():
        try:
            for line in finder(client, owner, request):
                lines.append(line)  # keeps what was found before an error
        except aws.ERRORS as error:
            if kind in request.in_use:
                lines.append(f"Perhaps its {kind}, which could not be looked up: {error}")
    return lines


def main(region: str, cluster: str, **request: Any) -> dict[str, object]:
    client = aws.clients(aws.session(region), aws.BRIEF)
    owner = Owner.from_environment(cluster, region)
    return {"changed": False, "remains": remains(client, owner, Request(**request))}


if __name__ == "__main__":
    program.run(main)
