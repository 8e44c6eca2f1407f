"""Decides whether a token may log in as a role. No I/O."""

from __future__ import annotations

import json
import re
from collections.abc import Callable
from dataclasses import dataclass
from fnmatch import fnmatchcase
from typing import Any

import jwt
from jwt.utils import base64url_decode

from primacy.node.iam_login import MAX_AGE_S, audience
from primacy.node.iam_login.settings import Settings

MAX_BYTES = 16384
CLOCK_SKEW_S = 30
AWS_CLAIMS = "https://sts.amazonaws.com/"
NOT_A_TOKEN = "the password is not a token of STS"  # noqa: S105  # a message
_SHAPE = re.compile(rb"[\w-]+\.[\w-]+\.[\w-]+")

FindKey = Callable[[str, str], jwt.PyJWK | None]  # by issuer and key ID


class Refused(Exception):
    """A refused login. The message reaches PostgreSQL's log, so it never quotes the token."""

    def __init__(self, reason: str, identity: Identity | None = None) -> None:
        super().__init__(reason)
        self.identity = identity  # only if the signature is valid


@dataclass(frozen=True, slots=True)
class Identity:
    """The claims that are logged."""

    sub: str
    jti: str


def verify(token: bytes, role: str, settings: Settings, find_key: FindKey, now: float) -> Identity:
    """Return the principal that the token proves, if it may log in as `role`. Raises Refused."""
    claims = _signed_claims(token, settings, find_key)
    identity = Identity(str(claims.get("sub")), str(claims.get("jti", "")))
    reason = _wrong_time(claims, now) or _wrong_identity(claims, role, settings)
    if reason:
        raise Refused(reason, identity)
    return identity


def _signed_claims(token: bytes, settings: Settings, find_key: FindKey) -> dict[str, Any]:
    if b"Action=connect" in token:
        raise Refused("the password is a token of RDS, which only RDS can verify")
    if len(token) > MAX_BYTES or not _SHAPE.fullmatch(token):
        raise Refused(NOT_A_TOKEN)
    header, claims = map(_object, token.split(b".")[:2])
    issuer, key_id = claims.get("iss"), header.get("kid")
    if not isinstance(issuer, str) or issuer not in settings.issuers:
        raise Refused("the token's issuer is not trusted")
    if "crit" in header:
        raise Refused("the token has a critical extension")
    key = find_key(issuer, key_id) if isinstance(key_id, str) else None
    if key is None:
        raise Refused("the token's key is not among the issuer's stored keys")
    try:
        jwt.PyJWS().decode(token, key, algorithms=[key.algorithm_name])
    except jwt.InvalidAlgorithmError:
        raise Refused("the token's algorithm is not that of its key") from None
    except jwt.PyJWTError:
        raise Refused("the token's signature is invalid") from None
    return claims


def _object(part: bytes) -> dict[str, Any]:
    """Parse a part of the token. PyJWT would accept a repeated name, and use its last value."""

    def unique(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
        if len(found := dict(pairs)) != len(pairs):
            raise Refused("the token repeats a name")
        return found

    try:
        parsed = json.loads(base64url_decode(part).decode(), object_pairs_hook=unique)
    except (ValueError, RecursionError):
        raise Refused(NOT_A_TOKEN) from None
    if not isinstance(parsed, dict):
        raise Refused(NOT_A_TOKEN)
    return parsed


def _wrong_time(claims: dict[str, Any], now: float) -> str:
    issued, expires, begins = claims.get("iat"), claims.get("exp"), claims.get("nbf", 0)
    if type(issued) is not int or type(expires) is not int or type(begins) is not int:
        return "the token's times are not integers"
    if max(issued, begins) > now + CLOCK_SKEW_S:
        return "the token is not valid yet"
    if now >= expires:
        return "the token has expired"
    if now >= issued + MAX_AGE_S:
        return f"the token is older than {MAX_AGE_S} s"
    return ""


def _wrong_identity(claims: dict[str, Any], role: str, settings: Settings) -> str:
    wanted = [audience(cluster, role) for cluster in (settings.cluster, settings.partner) if cluster]
    if not any(claims.get("aud") in (one, [one]) for one in wanted):
        return "the token's audience is not this cluster and role alone"
    account, aws, principal = settings.issuers[claims["iss"]], claims.get(AWS_CLAIMS), claims.get("sub")
    if not (
        isinstance(aws, dict)
        and aws.get("aws_account") == account
        and isinstance(principal, str)
        and principal.split(":")[4:5] == [account]
    ):
        return "the token's account is not that of its issuer"
    if not any(fnmatchcase(principal, arn) for arn in settings.principals.get(role, ())):
        return "the token's principal is not listed for this role"
    return ""
