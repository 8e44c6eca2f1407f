"""Publishes each application role's login: a secret in the JSON shape of RDS, a policy, and a parameter."""

from __future__ import annotations

import json
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from primacy.secret_store import Refused
from primacy.secret_store.account import CURRENT, PENDING, PREVIOUS, Account, Secret

PARAMETER_BYTES_MAX = 8192


@dataclass(frozen=True, slots=True)
class Role:
    """A role as `primacy.inventory.secret_store.published` describes it."""

    name: str
    password_file: str
    dbname: str
    rotates: bool = False
    has_parameter: bool = False


def publish(account: Account, root: Path, roles: list[Role], host: str, port: int) -> list[str]:
    """Write what differs, and return the names of the roles for which something did."""
    changed = []
    for role in roles:
        if not (root / "passwords" / role.password_file).is_file():
            continue  # declared since site.yml last ran, so PostgreSQL does not have it either
        login = {
            "engine": "postgres",
            "host": host,
            "port": port,
            "dbname": role.dbname,
            "username": role.name,
            "password": (root / "passwords" / role.password_file).read_text().rstrip(),  # as lookup('file')
            "ca": (root / "ca.crt").read_text(),
        }
        secret = account.secret(f"roles/{role.name}")
        steps = [_write_secret(secret, login, role.rotates), _write_policy(account, secret, role)]
        if role.has_parameter:  # after the policy, which records that there may be one
            steps.append(_write_parameter(account, secret, json.dumps(login)))
        if any(steps):
            changed.append(role.name)
    return changed


def withdraw(account: Account) -> bool:
    """Delete the secrets and parameters of all roles, and the policies that are attached to nothing."""
    iam, manager, prefix = (
        account.client("iam"),
        account.client("secretsmanager"),
        account.secret("roles/").name,
    )
    listed = iam.get_paginator("list_policies").paginate(Scope="Local", PathPrefix=_path(account))
    changed = False
    for policy in list(listed.search("Policies[]")):
        if _names_a_parameter(_document(iam, policy)):
            changed |= _delete_parameter(account, prefix + policy["PolicyName"].partition(".")[2])
        if not policy["AttachmentCount"] and not policy.get("PermissionsBoundaryUsageCount"):
            _delete_old_versions(iam, policy["Arn"])
            iam.delete_policy(PolicyArn=policy["Arn"])
            changed = True
    secrets = manager.get_paginator("list_secrets").paginate(Filters=[{"Key": "name", "Values": [prefix]}])
    for name in list(secrets.search("SecretList[].Name")):
        changed |= name.startswith(prefix) and Secret(account, name).delete()
    return changed


def _write_secret(secret: Secret, login: dict[str, object], rotates: bool) -> bool:
    before = secret.describe()
    if before is None:
        secret.write(json.dumps(login), None)
        return True
    if before.is_deleted:
        secret.restore()
    current = secret.read()
    if current is None:
        raise secret.changed_meanwhile()
    old = json.loads(current.value)
    new = login | ({key: old[key] for key in ("username", "password")} if rotates else {})
    if new.items() <= old.items():
        return before.is_deleted
    if rotates and before.labels.get(PENDING, current.id) != current.id:
        raise Refused(
            "RotationUnfinished",
            f"the secret {secret.name} has a pending version, which would undo this change.",
            "finish the rotation with `primacy rotate`, then run this playbook again.",
        )
    if before.labels.get(CURRENT, current.id) != current.id:
        raise secret.changed_meanwhile()
    secret.write(json.dumps(old | new if rotates else new), current.id)
    if rotates and PREVIOUS in before.labels:  # it holds the password of the other login role
        secret.move(PREVIOUS, current.id, before.labels[PREVIOUS])
    return True


def _write_policy(account: Account, secret: Secret, role: Role) -> bool:
    iam, key = account.client("iam"), account.key()
    _, partition, _, region, number, _ = key.split(":", 5)
    arn = f"arn:{partition}:secretsmanager:{region}:{number}:secret:{secret.name}-??????"
    reads = ["secretsmanager:DescribeSecret", "secretsmanager:GetSecretValue"]
    statements = _may_read(reads, arn, key, "SecretARN")
    if role.has_parameter:
        arn = f"arn:{partition}:ssm:{region}:{number}:parameter/{secret.name}"
        statements += _may_read(["ssm:GetParameter", "ssm:GetParameters"], arn, key, "PARAMETER_ARN")
    wanted = {"Version": "2012-10-17", "Statement": statements}
    name, text = f"primacy-{account.cluster}.{role.name}", json.dumps(wanted)
    try:
        policy = iam.get_policy(PolicyArn=f"arn:{partition}:iam::{number}:policy{_path(account)}{name}")[
            "Policy"
        ]
    except iam.exceptions.NoSuchEntityException:
        iam.create_policy(PolicyName=name, Path=_path(account), PolicyDocument=text)
        return True
    found = _document(iam, policy)
    if found == wanted:
        return False
    if _names_a_parameter(found) and not role.has_parameter:
        _delete_parameter(account, secret.name)
    _delete_old_versions(iam, policy["Arn"])  # IAM keeps five
    iam.create_policy_version(PolicyArn=policy["Arn"], PolicyDocument=text, SetAsDefault=True)
    return True


def _may_read(actions: list[str], arn: str, key: str, context: str) -> list[dict[str, Any]]:
    _, _, service, region, _ = arn.split(":", 4)
    only_for_it = {
        "StringEquals": {"kms:ViaService": f"{service}.{region}.amazonaws.com"},
        "StringLike": {f"kms:EncryptionContext:{context}": arn},
    }
    return [
        {"Effect": "Allow", "Action": actions, "Resource": arn},
        {"Effect": "Allow", "Action": "kms:Decrypt", "Resource": key, "Condition": only_for_it},
    ]


def _write_parameter(account: Account, secret: Secret, value: str) -> bool:
    ssm, name = account.client("ssm"), f"/{secret.name}"
    if len(value.encode()) > PARAMETER_BYTES_MAX:
        raise Refused(
            "ParameterTooLarge",
            f"{name} would have {len(value.encode())} bytes, and a parameter holds {PARAMETER_BYTES_MAX}.",
            "shorten ca.crt, or remove the role from primacy_secrets_parameters.",
        )
    try:
        if ssm.get_parameter(Name=name, WithDecryption=True)["Parameter"]["Value"] == value:
            return False
    except ssm.exceptions.ParameterNotFound:
        pass
    ssm.put_parameter(
        Name=name,
        Value=value,
        Type="SecureString",
        KeyId=account.key(),
        Tier="Intelligent-Tiering",
        Overwrite=True,
    )
    return True


def _delete_parameter(account: Account, secret_name: str) -> bool:
    return bool(account.client("ssm").delete_parameters(Names=[f"/{secret_name}"]).get("DeletedParameters"))


def _path(account: Account) -> str:
    return f"/primacy/{account.cluster}/"


def _document(iam: Any, policy: dict[str, Any]) -> Any:
    told = iam.get_policy_version(PolicyArn=policy["Arn"], VersionId=policy["DefaultVersionId"])
    return told["PolicyVersion"]["Document"]


def _names_a_parameter(document: object) -> bool:
    return "ssm:GetParameter" in json.dumps(document)


def _delete_old_versions(iam: Any, arn: str) -> None:
    for version in iam.list_policy_versions(PolicyArn=arn)["Versions"]:
        if not version["IsDefaultVersion"]:
            iam.delete_policy_version(PolicyArn=arn, VersionId=version["VersionId"])
