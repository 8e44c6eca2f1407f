"""The issuers' public keys: downloaded in the background, and kept on disk for the next start."""

from __future__ import annotations

import hashlib
import json
import logging
from pathlib import Path
from urllib.parse import urlsplit

import jwt
import urllib3

from primacy.node.iam_login.settings import Settings
from primacy_base.common import logfmt
from primacy_base.common.files import write_durably

log = logging.getLogger(__name__)

PATH = "/.well-known/jwks.json"
REFRESH_S = 3600.0
RETRY_S = 10.0  # after a failure, or a token with an unknown key
TIMEOUT_S = 10.0
MAX_BYTES = 256 * 1024
_ALGORITHMS = {("EC", "P-384"): "ES384", ("RSA", None): "RS256"}


class KeysUnavailable(Exception):
    """The issuer did not return a usable key."""


def parse(document: bytes) -> dict[str, jwt.PyJWK]:
    """Return the usable keys of a JWK set by ID. Each key's type decides its algorithm."""
    found = {}
    try:
        for key in json.loads(document)["keys"]:
            algorithm = _ALGORITHMS.get((key.get("kty"), key.get("crv")))
            if algorithm and key.get("alg", algorithm) == algorithm and key.get("use", "sig") == "sig":
                found[key["kid"]] = jwt.PyJWK(key, algorithm)
    except (ValueError, LookupError, TypeError, AttributeError, RecursionError, jwt.PyJWTError):
        raise KeysUnavailable("the document is not a JWK set") from None
    if not found:
        raise KeysUnavailable("the document has no key for ES384 or RS256")
    return found


def download(issuer: str, endpoint_url: str = "") -> bytes:
    """Return the issuer's JWK set, without following redirects. Raises KeysUnavailable."""
    url, headers = (endpoint_url or issuer).rstrip("/") + PATH, {"Host": urlsplit(issuer).netloc}
    try:
        with (
            urllib3.PoolManager(timeout=TIMEOUT_S, retries=False) as pool,
            pool.request("GET", url, headers=headers, redirect=False, preload_content=False) as response,
        ):
            if response.status != 200:
                raise KeysUnavailable(f"{url} returned status {response.status}")
            return bytes(response.read(MAX_BYTES))
    except (urllib3.exceptions.HTTPError, OSError) as error:
        raise KeysUnavailable(f"{url}: {error}") from error


class KeyStore:
    """Logins call `find`, which never waits for the network. One other thread calls `refresh`."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._keys: dict[str, dict[str, jwt.PyJWK]] = {}
        self._tried_at: dict[str, float] = {}
        self._current: set[str] = set()  # issuers whose keys can wait for REFRESH_S

    def stored(self, issuer: str) -> dict[str, jwt.PyJWK]:
        """Return the keys on disk; none if the file is missing or damaged."""
        try:
            return parse(self._file(issuer).read_bytes())
        except (OSError, KeysUnavailable):
            return {}

    def find(self, issuer: str, key_id: str) -> jwt.PyJWK | None:
        if issuer not in self._keys:
            self._keys.setdefault(issuer, self.stored(issuer))  # `refresh` may have been faster
        key = self._keys[issuer].get(key_id)
        if key is None:
            self._current.discard(issuer)  # AWS may have rotated its keys
        return key

    def refresh(self, settings: Settings, now: float) -> None:
        """Replace the keys that are due. After a failure the old ones stay in use."""
        for issuer in settings.issuers:
            interval_s = REFRESH_S if issuer in self._current else RETRY_S
            if issuer in self._tried_at and now < self._tried_at[issuer] + interval_s:
                continue
            self._tried_at[issuer] = now
            try:
                document = download(issuer, settings.keys_endpoint_url)
                self._keys[issuer] = keys = parse(document)
                # A node that boots while AWS is unreachable has only this copy.
                write_durably(self._file(issuer), json.dumps(json.loads(document)), mode=0o644)
            except (KeysUnavailable, OSError) as error:
                self._current.discard(issuer)
                log.warning(logfmt.line("keys_not_refreshed", {"issuer": issuer, "error": error}))
            else:
                self._current.add(issuer)
                log.info(logfmt.line("keys_refreshed", {"issuer": issuer, "keys": ",".join(map(str, keys))}))

    def _file(self, issuer: str) -> Path:
        return self._directory / f"{hashlib.sha256(issuer.encode()).hexdigest()[:32]}.json"
