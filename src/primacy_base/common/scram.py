"""Computes SCRAM verifiers (RFC 5803), so that no password appears in a statement or a log."""

from __future__ import annotations

import base64
import functools
import hashlib
import hmac
import secrets

from .errors import Failure

_ITERATIONS = 4096  # PostgreSQL's own default
_DATED = b"date"  # begins a salt that continues with a date


def scram_verifier(password: str, salt: bytes | None = None, iterations: int = _ITERATIONS) -> str:
    """Return the verifier of an ASCII password; others would need SASLprep."""
    if not password.isascii():
        raise Failure(
            "PostgresFailed", "a secret has non-ASCII characters.", "Regenerate it with the playbook."
        )
    salt = salt if salt is not None else secrets.token_bytes(16)
    salted = hashlib.pbkdf2_hmac("sha256", password.encode(), salt, iterations)
    stored = hashlib.sha256(hmac.digest(salted, b"Client Key", "sha256")).digest()
    server = hmac.digest(salted, b"Server Key", "sha256")
    encoded = (base64.b64encode(part).decode() for part in (salt, stored, server))
    return "SCRAM-SHA-256${}:{}${}:{}".format(iterations, *encoded)


def dated_verifier(password: str, changed_at_ns: int) -> str:
    """Return a verifier whose salt includes the password's date, so that standbys receive both together."""
    return scram_verifier(password, _DATED + changed_at_ns.to_bytes(8) + secrets.token_bytes(16))


def date_of(verifier: str) -> int:
    """Return the date in a verifier from `dated_verifier`; 0 for any other."""
    try:
        salt = base64.b64decode(verifier.split("$")[1].split(":")[1])
    except (IndexError, ValueError):
        return 0
    return int.from_bytes(salt.removeprefix(_DATED)[:8]) if salt.startswith(_DATED) else 0


@functools.lru_cache(maxsize=8)  # called often, and each call takes thousands of rounds
def is_of(verifier: str, password: str) -> bool:
    """True if `verifier`, as PostgreSQL stores it, is a SCRAM verifier that matches `password`."""
    try:
        scheme, parameters, _keys = verifier.split("$")
        iterations, salt = parameters.split(":")
        if scheme != "SCRAM-SHA-256":
            return False
        return hmac.compare_digest(
            verifier, scram_verifier(password, base64.b64decode(salt), int(iterations))
        )
    except ValueError:
        return False
