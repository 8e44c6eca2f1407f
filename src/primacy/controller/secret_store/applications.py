"""Publishes each application role's login: a secret in the JSON shape of RDS, a policy, and a parameter."""

from __future__ import annotations

import ipaddress
import json
from collections.abc import Callable, Collection
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

from primacy.controller import threads
from primacy.controller.aws import DENIED, items, unless
from primacy.controller.ownership.guard import is_ours, refuse_foreign
from primacy.controller.secret_store import Refused, published
from primacy.controller.secret_store.account import CURRENT, PENDING, PREVIOUS, Account, Secret, Version
from primacy.controller.secret_store.published import Policy

if TYPE_CHECKING:
    from mypy_boto3_iam import IAMClient
    from mypy_boto3_ssm.type_defs import PutParameterRequestTypeDef

PARAMETER_BYTES_MAX = 8192
STOP_ROTATING = (
    "set its rotate_days to 0, remove NOLOGIN if it has that, and run `primacy apply`. Remove rotate_days"
    " once every client has read the secret again (docs/how-to/rotation.md)."
)


@dataclass(frozen=True, slots=True)
class Role:
    """A role as `primacy_base.inventory.secret_store.published` describes it."""

    name: str
    password_file: str
    dbname: str
    rotates: bool = False
    has_parameter: bool = False


@dataclass(frozen=True, slots=True)
class Names:
    """`primacy_iam_prefix` and `primacy_iam_path`. An existing policy keeps its path."""

    prefix: str
    path: str


@dataclass(frozen=True, slots=True)
class Server:
    """The server that the logins are for."""

    host: str
    port: int
    dns_name: str = ""
    kept_host: str = ""  # instead of `host`, for the roles that `roles_keeping_the_vip` returns
    has_passwords: bool = True  # this run has applied the directory's
    locked_out: Collection[str] = ()  # the roles that cannot log in


def check(account: Account, roles: list[Role], without_login: Collection[str]) -> list[str]:
    """Return the roles that no longer rotate, but whose secret still names one of their login roles.

    `without_login` are the roles with NOLOGIN. Raises Refused if a secret would be left without a login.
    """

    def ends_its_rotation(role: Role) -> bool:
        can_log_in = role.name not in without_login
        if role.rotates and can_log_in:
            return False

        secret = account.secret(f"roles/{role.name}")
        current = secret.read()
        user = json.loads(current.value)["username"] if current else ""
        is_ending = not role.rotates and user in (f"{role.name}_a", f"{role.name}_b")
        if is_ending and not can_log_in:
            hint = (
                "remove NOLOGIN, so that the secret can name the role itself again (docs/how-to/rotation.md)."
            )
            raise _login_in_use(role, "has NOLOGIN and no rotate_days", user, secret, hint)
        if role.rotates and user == role.name:
            hint = "remove NOLOGIN, and add it again after `primacy apply` has rotated once."
            raise _login_in_use(role, "has NOLOGIN", user, secret, hint)
        return is_ending

    return names_where(ends_its_rotation, roles)


def names_where(holds: Callable[[Role], bool], roles: list[Role]) -> list[str]:
    """Call `holds` for all roles concurrently, and return the names of those for which it is true."""
    return [role.name for role, is_true in zip(roles, threads.each(holds, roles), strict=True) if is_true]


def _login_in_use(role: Role, what: str, user: str, secret: Secret, hint: str) -> Refused:
    message = (
        f"the role '{role.name}' {what}, which would lock out {user}, the login in the secret {secret.name}."
    )
    return Refused("LoginInUse", f"{message} Nothing was changed.", hint)


def roles_keeping_the_vip(account: Account, roles: list[Role]) -> list[str]:
    """Return the roles whose `host` stays the virtual IP, although the cluster has a DNS name.

    Earlier releases published the virtual IP in any case. A role without a secret follows the others.
    """

    def read(role: Role) -> Version | None:
        secret = account.secret(f"roles/{role.name}")
        return secret.read() if secret.describe() else None  # refuses a foreign one

    keeping = []
    unpublished = []
    for role, current in zip(roles, threads.each(read, roles), strict=True):
        if current is None:
            unpublished.append(role.name)
        elif _prefers_the_vip(json.loads(current.value)):
            keeping.append(role.name)
    return keeping + unpublished if keeping else []


def _prefers_the_vip(login: dict[str, Any]) -> bool:
    """An empty `dns_name` shows that there was no name to publish. Earlier releases omit the field."""
    try:
        ipaddress.ip_address(login.get("host", ""))
    except ValueError:
        return False
    return login.get("dns_name") != ""


def publish(account: Account, root: Path, roles: list[Role], server: Server, names: Names) -> list[str]:
    """Write what differs, and return the names of the roles for which something did. Raises Taken.

    A secret keeps its login unless the server is known to admit the directory's.
    """
    return names_where(publisher(account, root, roles, server, names), roles)


def publisher(
    account: Account, root: Path, roles: list[Role], server: Server, names: Names
) -> Callable[[Role], bool]:
    """Look up what the roles share. Returns a function that publishes one, and says if anything differed."""
    iam = account.client("iam")
    owner = account.owner
    policies = published.list_policies(iam)
    keeping = roles_keeping_the_vip(account, roles) if server.kept_host else []

    def publish_one(role: Role) -> bool:
        if not (root / "passwords" / role.password_file).is_file():
            return False  # declared since site.yml last ran, so PostgreSQL does not have it either
        login = {
            "engine": "postgres",
            "host": server.kept_host if role.name in keeping else server.host,
            "dns_name": server.dns_name,
            "port": server.port,
            "dbname": role.dbname,
            "username": role.name,
            "password": (root / "passwords" / role.password_file).read_text().rstrip(),  # as lookup('file')
            "ca": (root / "ca.crt").read_text(),
        }
        secret = account.secret(f"roles/{role.name}")
        is_locked_out = role.name in server.locked_out
        if not role.rotates and (is_locked_out or not server.has_passwords):
            if current := secret.read():
                login |= {key: json.loads(current.value)[key] for key in ("username", "password")}
            elif is_locked_out:
                return False
        policy = published.find_policy(
            iam, policies.get(published.policy_name(names.prefix, role.name).lower())
        )
        parameter = None
        if role.has_parameter:
            parameter = published.find_parameter(account.client("ssm"), owner, secret.name, policy)
        refuse_foreign(owner, policy.resource if policy else None, parameter)
        steps = [
            _write_secret(secret, login, role.rotates),
            _write_policy(account, secret, role, policy, names),
        ]
        if role.has_parameter:  # after the policy, which records that there may be one
            steps.append(_write_parameter(account, secret, json.dumps(login), is_new=parameter is None))
        return any(steps)

    return publish_one


def withdraw(account: Account) -> bool:
    """Delete our secrets and parameters of all roles, and our policies that are attached to nothing."""
    changed = _withdraw_policies(account)
    changed |= _withdraw_secrets(account)
    return changed


def _withdraw_policies(account: Account) -> bool:
    """Delete each parameter before its policy, which is the proof that a released one is ours."""
    iam = account.client("iam")
    changed = False
    for listed in published.list_policies(iam).values():
        if not listed["Path"].endswith(published.policy_path("/", account.cluster)):
            continue
        policy = unless(partial(published.find_policy, iam, listed), *DENIED)  # a namesake's may be hidden
        if policy is None or not is_ours(policy.resource, account.owner):
            continue

        if policy.names_a_parameter:
            changed |= _delete_parameter(account, policy)

        is_in_use = listed["AttachmentCount"] or listed.get("PermissionsBoundaryUsageCount")
        if not is_in_use:
            _delete_old_versions(iam, listed["Arn"])
            iam.delete_policy(PolicyArn=listed["Arn"])
            changed = True
    return changed


def _withdraw_secrets(account: Account) -> bool:
    prefix = account.secret("roles/").name
    paginator = account.client("secretsmanager").get_paginator("list_secrets")
    pages = paginator.paginate(Filters=[{"Key": "name", "Values": [prefix]}])

    changed = False
    for listed in items(pages, lambda page: page.get("SecretList")):
        if listed["Name"].startswith(prefix):
            changed |= Secret(account, listed["Name"]).delete()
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
            "finish the rotation with `primacy rotate --yes`, then repeat the command.",
        )
    if before.labels.get(CURRENT, current.id) != current.id:
        raise secret.changed_meanwhile()
    secret.write(json.dumps(old | new if rotates else new), current.id)
    if rotates and PREVIOUS in before.labels:  # it holds the password of the other login role
        secret.move(PREVIOUS, current.id, before.labels[PREVIOUS])
    return True


def _write_policy(account: Account, secret: Secret, role: Role, policy: Policy | None, names: Names) -> bool:
    iam = account.client("iam")
    key = account.key()
    _, partition, _, region, number, _ = key.split(":", 5)
    arn = f"arn:{partition}:secretsmanager:{region}:{number}:secret:{secret.name}-??????"
    reads = ["secretsmanager:DescribeSecret", "secretsmanager:GetSecretValue"]
    statements = _may_read(reads, arn, key, "SecretARN")
    if role.has_parameter:
        arn = f"arn:{partition}:ssm:{region}:{number}:parameter/{secret.name}"
        statements += _may_read(["ssm:GetParameter", "ssm:GetParameters"], arn, key, "PARAMETER_ARN")
    wanted = {"Version": "2012-10-17", "Statement": statements}
    text = json.dumps(wanted)
    if policy is None:
        _create_policy(account, role, names, text)
        return True
    if policy.document == wanted:
        return False
    if policy.names_a_parameter and not role.has_parameter:
        _delete_parameter(account, policy)
    _delete_old_versions(iam, policy.listed["Arn"])  # IAM keeps five
    iam.create_policy_version(PolicyArn=policy.listed["Arn"], PolicyDocument=text, SetAsDefault=True)
    return True


def _create_policy(account: Account, role: Role, names: Names, document: str) -> None:
    name = published.policy_name(names.prefix, role.name)
    path = published.policy_path(names.path, account.cluster)
    account.client("iam").create_policy(
        PolicyName=name, Path=path, PolicyDocument=document, Tags=account.tags
    )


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


def _write_parameter(account: Account, secret: Secret, value: str, *, is_new: bool) -> bool:
    ssm = account.client("ssm")
    name = f"/{secret.name}"
    if len(value.encode()) > PARAMETER_BYTES_MAX:
        raise Refused(
            "ParameterTooLarge",
            f"{name} would have {len(value.encode())} bytes, and a parameter holds {PARAMETER_BYTES_MAX}.",
            "shorten ca.crt, or remove the role from primacy_secrets_parameters.",
        )
    if not is_new and ssm.get_parameter(Name=name, WithDecryption=True)["Parameter"]["Value"] == value:
        return False
    request: PutParameterRequestTypeDef = {
        "Name": name,
        "Value": value,
        "Type": "SecureString",
        "KeyId": account.key(),
        "Tier": "Intelligent-Tiering",
    }
    if is_new:
        ssm.put_parameter(**request | {"Tags": account.tags})
    else:
        ssm.put_parameter(**request | {"Overwrite": True})  # SSM refuses tags together with it
    return True


def _delete_parameter(account: Account, policy: Policy) -> bool:
    ssm = account.client("ssm")
    found = published.find_parameter(ssm, account.owner, policy.secret, policy)
    if found is None or not is_ours(found, account.owner):
        return False
    return bool(ssm.delete_parameters(Names=[found.name]).get("DeletedParameters"))


def _delete_old_versions(iam: IAMClient, arn: str) -> None:
    for version in iam.list_policy_versions(PolicyArn=arn)["Versions"]:
        if not version["IsDefaultVersion"]:
            iam.delete_policy_version(PolicyArn=arn, VersionId=version["VersionId"])
