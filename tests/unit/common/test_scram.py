"""SCRAM-SHA-256 verifiers, as PostgreSQL stores them."""

import base64
import hashlib
import hmac

import pytest

from failover_agent.errors import PostgresFailed
from primacy_base.common.errors import Failure
from primacy_base.common.scram import scram_verifier


def test_a_verifier_authenticates_the_password_and_does_not_contain_it() -> None:
    """Method: the server's check of RFC 5802, with a client key derived again from the password."""
    verifier = scram_verifier("pass word", salt=b"0123456789abcdef")

    scheme, first, second = verifier.split("$")
    iterations, salt = first.split(":")
    stored, server = (base64.b64decode(part) for part in second.split(":"))
    salted = hashlib.pbkdf2_hmac("sha256", b"pass word", base64.b64decode(salt), int(iterations))
    assert scheme == "SCRAM-SHA-256"
    assert hashlib.sha256(hmac.digest(salted, b"Client Key", "sha256")).digest() == stored
    assert hmac.digest(salted, b"Server Key", "sha256") == server
    assert "pass word" not in verifier
    with pytest.raises(Failure) as raised:
        scram_verifier("pässword")
    assert raised.value.name == PostgresFailed.__name__
