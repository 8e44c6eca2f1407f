"""Tokens with the claims of STS, signed by a key of the tests."""

from __future__ import annotations

import json
from typing import Any

import jwt
from cryptography.hazmat.primitives.asymmetric import ec

ISSUER, ACCOUNT = "https://one.tokens.sts.global.api.aws", "123456789012"
PRINCIPAL = f"arn:aws:iam::{ACCOUNT}:role/orders"
SETTINGS: dict[str, Any] = {
    "cluster": "shop",
    "issuers": {ISSUER: ACCOUNT},
    "principals": {"orders": [PRINCIPAL]},
}


def new_key() -> ec.EllipticCurvePrivateKey:
    return ec.generate_private_key(ec.SECP384R1())


KEY = new_key()


def jwks(key_id: str = "one") -> bytes:
    key = jwt.get_algorithm_by_name("ES384").to_jwk(KEY.public_key(), as_dict=True)
    return json.dumps({"keys": [key | {"kid": key_id}]}).encode()


def claims(now: int) -> dict[str, Any]:
    standard = {"iss": ISSUER, "aud": "primacy:shop:orders", "sub": PRINCIPAL, "iat": now, "exp": now + 900}
    return standard | {"jti": "id-1", "https://sts.amazonaws.com/": {"aws_account": ACCOUNT}}


def signed(payload: dict[str, Any], key: ec.EllipticCurvePrivateKey = KEY, **header: Any) -> bytes:
    return jwt.encode(payload, jwt.Key.load(key, "ES384"), "ES384", {"kid": "one"} | header).encode()
