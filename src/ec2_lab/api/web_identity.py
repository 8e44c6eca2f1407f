"""Outbound identity federation: STS signs tokens, and the account's issuer publishes the keys.

Simulated:
- [documented] the feature is off until it is enabled; enabling it twice is FeatureEnabled, disabling it twice
  FeatureDisabled, and a token meanwhile OutboundWebIdentityFederationDisabledException <IAM API:
  EnableOutboundWebIdentityFederation; STS API: GetWebIdentityToken>
- [documented (code), assumed (when)] GetOutboundWebIdentityFederationInfo is FeatureDisabled while the
  feature is off <IAM API: GetOutboundWebIdentityFederationInfo>
- [assumed] the issuer and its keys survive disabling the feature, and the keys never rotate
- [documented (limits), assumed (ValidationError)] 1 to 10 audiences of up to 1,000 characters, 60 to 3,600 s
  (default 300), ES384 or RS256, up to 50 tags <STS API: GetWebIdentityToken>
- [documented] a token cannot outlive the caller's session: SessionDurationEscalationException <STS API:
  GetWebIdentityToken>
- [documented (code), assumed (12,000 bytes)] too large a payload: JWTPayloadSizeExceededException <STS API:
  GetWebIdentityToken>
- [documented] the condition keys `sts:IdentityTokenAudience`, `sts:DurationSeconds` and
  `sts:SigningAlgorithm`; tags also need sts:TagGetWebIdentityToken <Service Authorization Reference: STS>
- [assumed] without DurationSeconds, its condition key has the default value
- [documented] the claims `iss`, `aud`, `sub`, `iat`, `exp`, `jti`, and `aws_account`, `source_region`,
  `principal_id` and `request_tags` under `https://sts.amazonaws.com/` <IAM user guide: token claims>
- [assumed] `sub` includes the role's path, and `aud` is a list only if there are several
- [documented (path), assumed (served at the API's address, over HTTP, for any host name)] the keys are at
  `/.well-known/jwks.json`, and need no signature <IAM API: GetOutboundWebIdentityFederationInfo>
- [not simulated] the discovery document, claims of organizations and sessions, conditions on tags
"""

from __future__ import annotations

import json
import time
import uuid
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Any
from xml.sax.saxutils import escape

import jwt
from cryptography.hazmat.primitives.asymmetric import ec, rsa

from ec2_lab.api import ACCOUNT, current_region
from ec2_lab.api.answers import Answer, Refused, json_answer
from ec2_lab.api.calls import Call
from ec2_lab.api.policies import Request

GET_KEYS, GET_TOKEN = "GET /.well-known/jwks.json", "GetWebIdentityToken"
CONTROLLER = f"arn:aws:iam::{ACCOUNT}:user/moto"
DEFAULT_DURATION_S = "300"
PAYLOAD_MAX_BYTES = 12_000
_KEY_IDS = {"ES384": "EC384_0", "RS256": "RSA_0"}
_SETTINGS = (
    "EnableOutboundWebIdentityFederation",
    "DisableOutboundWebIdentityFederation",
    "GetOutboundWebIdentityFederationInfo",
)


def _new_keys() -> dict[str, Any]:
    return {"ES384": ec.generate_private_key(ec.SECP384R1()), "RS256": rsa.generate_private_key(65537, 2048)}


@dataclass(slots=True)
class Issuer:
    """The account's issuer. It is kept in moto's IAM backend, so a frozen region has it too."""

    url: str = field(default_factory=lambda: f"https://{uuid.uuid4()}.tokens.sts.global.api.aws")
    keys: dict[str, Any] = field(default_factory=_new_keys)  # private, by algorithm
    enabled: bool = False


def answer(call: Call) -> Answer | None:
    """Handle the feature's calls; return None for any other. Raises Refused."""
    if call.action == GET_KEYS:
        return _keys()
    if call.service == "sts" and call.action == GET_TOKEN:
        return _token(call)
    return _setting(call) if call.service == "iam" and call.action in _SETTINGS else None


def requests(call: Call) -> list[Request]:
    """Return the IAM requests of GetWebIdentityToken."""
    context = {
        "aws:requestedregion": [current_region()],
        "sts:identitytokenaudience": call.listed("Audience.member"),
        "sts:durationseconds": [call.params.get("DurationSeconds", DEFAULT_DURATION_S)],
        "sts:signingalgorithm": [call.params.get("SigningAlgorithm", "")],
    }
    actions = [GET_TOKEN, f"Tag{GET_TOKEN}"] if _tags(call) else [GET_TOKEN]
    return [Request(f"sts:{action}", None, context) for action in actions]


def _backend(service: str) -> Any:
    from moto.backends import get_backend

    return get_backend(service)[ACCOUNT]["aws"]  # type: ignore[call-overload]  # the service is a variable


def _issuer() -> Issuer | None:
    return getattr(_backend("iam"), "lab_issuer", None)


def _setting(call: Call) -> Answer:
    issuer = _issuer()
    if call.action.startswith("Enable"):
        issuer = _backend("iam").lab_issuer = issuer or Issuer()
        if issuer.enabled:
            raise Refused("FeatureEnabled", "Outbound identity federation is already enabled.", 409)
        issuer.enabled = True
        return _result(call, {"IssuerIdentifier": issuer.url})
    if issuer is None or not issuer.enabled:
        raise Refused("FeatureDisabled", "Outbound identity federation is disabled.", 404)
    if call.action.startswith("Disable"):
        issuer.enabled = False
        return _result(call, {})
    return _result(call, {"IssuerIdentifier": issuer.url, "JwtVendingEnabled": "true"})


def _keys() -> Answer:
    issuer = _issuer()
    if issuer is None:
        raise Refused("NotFound", "The account has no issuer.", 404)
    keys = [
        jwt.get_algorithm_by_name(algorithm).to_jwk(key.public_key(), as_dict=True)
        | {"kid": _KEY_IDS[algorithm], "alg": algorithm, "use": "sig"}
        for algorithm, key in issuer.keys.items()
    ]
    return json_answer({"keys": keys})


def _token(call: Call) -> Answer:
    audiences, algorithm = call.listed("Audience.member"), call.params.get("SigningAlgorithm", "")
    duration_s, tags = call.params.get("DurationSeconds", DEFAULT_DURATION_S), _tags(call)
    for name, is_valid in (
        ("audience", 1 <= len(audiences) <= 10 and all(1 <= len(one) <= 1000 for one in audiences)),
        ("durationSeconds", duration_s.isdecimal() and 60 <= int(duration_s) <= 3600),
        ("signingAlgorithm", algorithm in _KEY_IDS),
        ("tags", len(tags) <= 50),
    ):
        if not is_valid:
            raise Refused("ValidationError", f"Value at '{name}' failed to satisfy its constraint")
    issuer = _issuer()
    if issuer is None or not issuer.enabled:
        code = "OutboundWebIdentityFederationDisabledException"
        raise Refused(code, "Outbound identity federation is not enabled for this account.", 403)
    issued = int(time.time())
    expires = issued + int(duration_s)
    principal = _principal(call.access_key, expires)
    aws = {"aws_account": ACCOUNT, "source_region": current_region(), "principal_id": principal}
    claims = {
        "iss": issuer.url,
        "aud": audiences if len(audiences) > 1 else audiences[0],
        "sub": principal,
        "iat": issued,
        "exp": expires,
        "jti": str(uuid.uuid4()),
        "https://sts.amazonaws.com/": aws | ({"request_tags": tags} if tags else {}),
    }
    if len(json.dumps(claims)) > PAYLOAD_MAX_BYTES:
        raise Refused("JWTPayloadSizeExceededException", "The token's payload is too large.")
    key = jwt.Key.load(issuer.keys[algorithm], algorithm)
    token = jwt.encode(claims, key, algorithm, {"kid": _KEY_IDS[algorithm]})
    expiration = datetime.fromtimestamp(expires, UTC).isoformat()
    return _result(call, {"WebIdentityToken": token, "Expiration": expiration})


def _principal(access_key: str, until: int) -> str:
    """Return the caller's IAM ARN, if its session lasts that long. Raises Refused."""
    for session in _backend("sts").assumed_roles:
        if session.access_key_id == access_key:
            if until > session.expiration.replace(tzinfo=UTC).timestamp():
                raise Refused("SessionDurationEscalationException", "The session expires first.", 403)
            return str(session.role_arn)
    return CONTROLLER


def _tags(call: Call) -> dict[str, str]:
    return {
        value: call.params.get(name.removesuffix("Key") + "Value", "")
        for name, value in call.params.items()
        if name.startswith("Tags.member.") and name.endswith(".Key")
    }


def _result(call: Call, members: Mapping[str, str]) -> Answer:
    inside = "".join(f"<{name}>{escape(value)}</{name}>" for name, value in members.items())
    body = (
        f"<{call.action}Response><{call.action}Result>{inside}</{call.action}Result>"
        f"<ResponseMetadata><RequestId>{uuid.uuid4()}</RequestId></ResponseMetadata></{call.action}Response>"
    ).encode()
    return Answer("200 OK", [("Content-Type", "text/xml"), ("Content-Length", str(len(body)))], body)
