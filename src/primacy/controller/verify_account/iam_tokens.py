"""Tests of a real token of STS: a temporary IAM role asks for one, and the nodes' verifier checks it."""

from __future__ import annotations

import contextlib
import json
import os
import time
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, TypeVar

import jwt
from botocore.exceptions import ClientError

from primacy.controller import aws
from primacy.controller.aws import Client, code_of, once_visible, unless
from primacy.controller.delete_iam_roles import delete_role
from primacy.controller.iam_issuers import ENABLE, own_issuer
from primacy.controller.verify_account import names
from primacy.controller.verify_account.results import Result
from primacy.node.iam_login import MAX_AGE_S, audience, keys, tokens
from primacy.node.iam_login.settings import Settings
from primacy_base.common.ownership import Tags, tag_list, tags_from
from primacy_base.common.wait import call_with_retry

if TYPE_CHECKING:
    from mypy_boto3_iam import IAMClient
    from mypy_boto3_iam.type_defs import CreateRoleRequestTypeDef
    from mypy_boto3_sts import STSClient

T = TypeVar("T")
NAME = names.ROLE
CLUSTER = "verify_account"  # no cluster's name has an underscore
ROLE = "probe"
AUDIENCE = audience(CLUSTER, ROLE)
PROPAGATED_WITHIN_S = 60.0
# The statement of docs/how-to/iam-logins.md.
MAY_ASK = {
    "Effect": "Allow",
    "Action": "sts:GetWebIdentityToken",
    "Resource": "*",
    "Condition": {
        "ForAllValues:StringEquals": {"sts:IdentityTokenAudience": AUDIENCE},
        "NumericLessThanEquals": {"sts:DurationSeconds": str(MAX_AGE_S)},
    },
}


def run_tests(
    client: Client, custom_tags: Tags | None = None, iam_path: str = "/", boundary: str = ""
) -> list[Result]:
    """Run the tests. If the account or the caller cannot, return one result whose `as_assumed` is None."""
    iam = client("iam")
    try:
        if not (issuer := own_issuer(iam)):
            return _not_tried(f"outbound identity federation is disabled; {ENABLE.rstrip('.')}")
        if not _clear(iam):
            return _not_tried(f"the IAM role {NAME} exists, and lacks the tag {names.TAG}={names.VALUE}")
        tags = {**(custom_tags or {}), names.TAG: names.VALUE}
        try:
            arn = _create_role(iam, client("sts").get_caller_identity()["Arn"], tags, iam_path, boundary)
            return _try_tokens(_assume(client, arn), issuer, arn, boundary)
        finally:
            _clear(iam)
    except ClientError as error:
        if not _is_denied(error):
            raise
        return _not_tried(str(error))


def _try_tokens(sts: STSClient, issuer: str, arn: str, boundary: str) -> list[Result]:
    def ask(*audiences: str) -> str:
        issued = sts.get_web_identity_token(
            Audience=audiences, SigningAlgorithm="ES384", DurationSeconds=MAX_AGE_S
        )
        return str(issued["WebIdentityToken"])

    accepted = "the verifier accepts a token of STS"
    means = "IAM logins do not work: use passwords"
    try:
        token = _once_allowed(lambda: ask(AUDIENCE))
    except ClientError as error:
        if boundary and _is_denied(error):
            return _not_tried(f"the permissions boundary {boundary} may not allow sts:GetWebIdentityToken")
        return [Result(accepted, False, f"STS issued none: {error}", means)]
    refusal = _refusal(token, issuer, arn)
    claims = jwt.decode(token, options={"verify_signature": False})
    found = f"{refusal or 'accepted'}; {len(token)} bytes, sub {claims.get('sub')}"
    other = audience(CLUSTER, "other")
    issued = [
        requested
        for requested in ((other,), (AUDIENCE, other))
        if unless(partial(ask, *requested), "AccessDenied")
    ]
    return [
        Result(accepted, not refusal, found, means),
        Result(
            "a condition on the audience keeps a principal from other roles' tokens",
            not issued,
            f"STS issued a token for {' and '.join(issued[0])}" if issued else "AccessDenied",
            "only the principals in postgresql_iam_logins restrict a role, not your IAM policies",
        ),
    ]


def _refusal(token: str, issuer: str, arn: str) -> str:
    settings = Settings(CLUSTER, {issuer: arn.split(":")[4]}, {ROLE: [arn]})
    try:
        public_keys = keys.parse(keys.download(issuer, os.environ.get("AWS_ENDPOINT_URL", "")))
        tokens.verify(
            token.encode(), ROLE, settings, lambda _issuer, name: public_keys.get(name), time.time()
        )
    except (keys.KeysUnavailable, tokens.Refused) as error:
        return str(error)
    return ""


def _create_role(iam: IAMClient, caller: str, tags: Tags, iam_path: str, boundary: str) -> str:
    _, partition, _, _, account, _ = caller.split(":", 5)
    root = f"arn:{partition}:iam::{account}:root"
    trust = _policy({"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"AWS": root}})
    request: CreateRoleRequestTypeDef = {
        "RoleName": NAME,
        "Path": names.role_path(iam_path),
        "AssumeRolePolicyDocument": trust,
        "Tags": tag_list(tags),
    }
    if boundary:
        request["PermissionsBoundary"] = boundary
    role = iam.create_role(**request)["Role"]
    once_visible(iam.put_role_policy, RoleName=NAME, PolicyName=NAME, PolicyDocument=_policy(MAY_ASK))
    return str(role["Arn"])


def _assume(client: Client, arn: str) -> STSClient:
    sts = client("sts")
    issued = _once_allowed(lambda: sts.assume_role(RoleArn=arn, RoleSessionName=NAME))["Credentials"]
    return client(
        "sts",
        aws_access_key_id=issued["AccessKeyId"],
        aws_secret_access_key=issued["SecretAccessKey"],
        aws_session_token=issued["SessionToken"],
    )


def _clear(iam: IAMClient) -> bool:
    """Delete the test's role. False if a role of that name is somebody else's."""
    try:
        tags = tags_from(iam.get_role(RoleName=NAME)["Role"].get("Tags"))
    except iam.exceptions.NoSuchEntityException:
        return True
    if tags.get(names.TAG) != names.VALUE:
        return False
    with contextlib.suppress(iam.exceptions.NoSuchEntityException):
        delete_role(iam, NAME)
    return True


def _once_allowed(call: Callable[[], T]) -> T:
    """Repeat a denied call, because a new role or policy takes seconds to apply."""
    return call_with_retry(call, _is_denied, PROPAGATED_WITHIN_S, aws.STEP_S)


def _is_denied(error: Exception) -> bool:
    return code_of(error) == "AccessDenied"


def _policy(statement: object) -> str:
    return json.dumps({"Version": "2012-10-17", "Statement": [statement]})


def _not_tried(why: str) -> list[Result]:
    return [Result("tokens for IAM logins", None, why)]
