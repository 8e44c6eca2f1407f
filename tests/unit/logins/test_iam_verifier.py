"""The verifier accepts only a valid token of a listed principal, and never logs a token."""

from __future__ import annotations

import contextlib
import json
import logging
import os
import random
from pathlib import Path
from typing import Any

import jwt
import pytest
from tests.support.iam_tokens import ISSUER, KEY, PRINCIPAL, SETTINGS, claims, jwks, new_key, signed
from tests.unit.ec2_lab.api_lab import served

from primacy.node.iam_login import keys, ldap, tokens
from primacy.node.iam_login.server import Verifier
from primacy.node.iam_login.settings import Settings

NOW = 1_800_000_000
KNOWN = keys.parse(jwks())


def token(**changed: Any) -> bytes:
    return signed(claims(NOW) | changed)


def verify(password: bytes) -> tokens.Identity:
    return tokens.verify(password, "orders", Settings(**SETTINGS), lambda _, name: KNOWN.get(name), NOW)


def mutations(data: bytes) -> list[bytes]:
    rng, found = random.Random(35), []  # noqa: S311
    for _ in range(1500):
        at = rng.randrange(len(data))
        new = rng.choice([rng.randbytes(1), b"", b"A", b".", b"\x84", data[at : at + 9]])
        found.append(data[:at] + new + data[at + rng.choice([0, 1, 1, 5, len(data)]) :])
    return found


@pytest.mark.parametrize(
    "changed", [{}, {"aud": ["primacy:shop:orders"]}, {"iat": NOW + 30}, {"iat": NOW - 899}]
)
def test_a_valid_token_identifies_its_principal(changed: dict[str, Any]) -> None:
    assert verify(token(**changed)) == tokens.Identity(PRINCIPAL, "id-1")


def test_a_token_for_the_partner_is_valid_only_in_a_pair() -> None:
    theirs, paired = token(aud="primacy:shop-dr:orders"), Settings(**SETTINGS, partner="shop-dr")

    assert tokens.verify(theirs, "orders", paired, lambda _, name: KNOWN.get(name), NOW).sub == PRINCIPAL
    for password in (theirs, token(aud="primacy::orders")):
        with pytest.raises(tokens.Refused):
            verify(password)


REFUSED = [
    (token(exp=NOW), "expired"),
    (token(iat=NOW - 900), "older than"),
    (token(iat=NOW + 31), "not valid yet"),
    (token(nbf=NOW + 31), "not valid yet"),
    (token(exp=float("inf")), "not integers"),
    (token(aud="primacy:shop:admin"), "audience"),
    (token(aud="primacy:other:orders"), "audience"),
    (token(aud=["primacy:shop:orders", "other"]), "audience"),
    (token(iss=ISSUER + ".example"), "issuer is not trusted"),
    (token(**{tokens.AWS_CLAIMS: {"aws_account": "210987654321"}}), "account"),
    (token(sub="arn:aws:iam::210987654321:role/orders"), "account"),
    (token(sub=PRINCIPAL + "2"), "not listed"),
    (token(jti="x").rpartition(b".")[0] + b"." + token().rpartition(b".")[2], "signature"),
    (signed(claims(NOW), new_key()), "signature"),
    (signed(claims(NOW), kid="other"), "stored keys"),
    (signed(claims(NOW), crit=["exp"]), "critical"),
    (jwt.encode(claims(NOW), jwt.Key.load("k" * 32, "HS256"), "HS256", {"kid": "one"}).encode(), "algorithm"),
    (jwt.encode(claims(NOW), None, "none", {"kid": "one"}).encode() + b"AAAA", "algorithm"),
    (jwt.PyJWS().encode(b'{"a": 1, "a": 2}', jwt.Key.load(KEY, "ES384"), "ES384").encode(), "repeats"),
    (jwt.PyJWS().encode(b"[" * 9000, jwt.Key.load(KEY, "ES384"), "ES384").encode(), "not a token"),
    (token(padding="x" * tokens.MAX_BYTES), "not a token"),
    (b"db:5432/?Action=connect&DBUser=orders", "RDS"),
    (b"", "not a token"),
]


@pytest.mark.parametrize(("password", "reason"), REFUSED, ids=[reason for _, reason in REFUSED])
def test_a_bad_token_is_refused_for_its_reason(password: bytes, reason: str) -> None:
    with pytest.raises(tokens.Refused, match=reason):
        verify(password)


def test_no_mutation_of_a_token_is_accepted_or_raises_another_error() -> None:
    good = token()
    for mutated in mutations(good):
        with contextlib.suppress(tokens.Refused):
            verify(mutated)
            assert mutated.split(b".")[:2] == good.split(b".")[:2]


def test_a_bind_is_parsed_only_when_complete_and_no_mutation_raises_another_error() -> None:
    request = ldap.request("zoë", b"secret")

    assert ldap.parse(request) == ldap.Bind(b"\x01", "zoë", b"secret")
    for size in range(len(request)):
        with pytest.raises(ldap.Incomplete):
            ldap.parse(request[:size])
    for mutated in mutations(request):
        with contextlib.suppress(ldap.Malformed):
            assert ldap.parse(mutated).password in mutated


def test_any_error_refuses_and_no_token_is_logged(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO)
    verifier, good = Verifier(tmp_path / "settings", keys.KeyStore(tmp_path)), token()
    bind = ldap.Bind(b"\x01", good.decode(), good)

    assert verifier.refusal(bind) == "the verifier failed with FileNotFoundError"
    (tmp_path / "settings").write_text(json.dumps(SETTINGS))
    assert "stored keys" in str(verifier.refusal(bind))
    assert len(caplog.records) == 2
    assert not any(part in caplog.text for part in good.decode().split("."))


def test_keys_rotate_and_survive_a_bad_response_and_a_crash_while_writing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    documents = [jwks(), b"<html>", jwks("two"), jwks("three")]

    def issuer(_environ: Any, start_response: Any) -> list[bytes]:
        start_response("200 OK", [])
        return [documents.pop(0)]

    def crash(_file: int) -> None:
        raise SystemExit

    with served(issuer) as port:
        settings = Settings(**SETTINGS, keys_endpoint_url=f"http://127.0.0.1:{port}")
        store = keys.KeyStore(tmp_path)
        store.refresh(settings, 0)
        store.refresh(settings, keys.RETRY_S)
        assert store.find(ISSUER, "two") is None
        assert len(documents) == 3
        store.refresh(settings, keys.RETRY_S)
        assert store.find(ISSUER, "one")
        store.refresh(settings, 2 * keys.RETRY_S)
        assert store.find(ISSUER, "two")
        assert store.find(ISSUER, "one") is None
        monkeypatch.setattr(os, "fsync", crash)
        with pytest.raises(SystemExit):
            store.refresh(settings, 3 * keys.RETRY_S)

    assert list(keys.KeyStore(tmp_path).stored(ISSUER)) == ["two"]
