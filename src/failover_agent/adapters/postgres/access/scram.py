"""What PostgreSQL stores for a SCRAM password (RFC 5803); so no password is in any statement or log."""

from __future__ import annotations

import base64
import binascii
import functools
import hashlib
import hmac
import secrets

from failover_agent.errors import PostgresFailed

_ITERATIONS = 4096  # PostgreSQL's own default


def scram_verifier(password: str, salt: bytes | None = None, iterations: int = _ITERATIONS) -> str:
    """For ASCII passwords; others would need SASLprep."""
    if not password.isascii():
        raise PostgresFailed(
            "a secret holds other than ASCII characters", hint="Make it anew by the playbook."
        )
    salt = salt if salt is not None else secrets.token_bytes(16)
    salted = hashlib.pbkdf2_hmac("sha256", password.encode(), salt, iterations)
    stored = hashlib.sha256(hmac.digest(salted, b"Client Key", "sha256")).digest()
    server = hmac.digest(salted, b"Server Key", "sha256")
    one, two, three = (base64.b64encode(part).decode() for part in (salt, stored, server))
    return f"SCRAM-SHA-256${iterations}:{one}${two}:{three}"


@functools.lru_cache(maxsize=8)  # thousands of rounds each, asked again and again
def is_of(verifier: str, password: str) -> bool:
    """Whether `verifier`, as PostgreSQL stores it, lets `password` in; of another kind than SCRAM: no."""
    try:
        scheme, made, _keys = verifier.split("$")
        iterations, salt = made.split(":")
        if scheme != "SCRAM-SHA-256":
            return False
        return hmac.compare_digest(
            verifier, scram_verifier(password, base64.b64decode(salt), int(iterations))
        )
    except (ValueError, binascii.Error):
        return False
