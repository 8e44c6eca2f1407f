"""Keeps a cluster's receipts in the user's cache, encrypted, because their calls hold keys and passwords."""

from __future__ import annotations

import base64
import contextlib
import hmac
import json
import os
import time
import zlib
from dataclasses import asdict
from pathlib import Path
from typing import Any

from cryptography.fernet import Fernet, InvalidToken

from ..common.files import write_durably
from .derived_values import Evaluation
from .receipt import Receipt

KEEP_S = 30 * 86400
EVALUATION = "variables"  # no part has this name


class Store:
    """Only who can read the secrets directory can read its receipts, or write one."""

    def __init__(self, secrets_dir: Path, ca_key: str, release: str) -> None:
        home = os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache")  # noqa: PTH111  # never fails
        self._directory = Path(home, "primacy/receipts")
        self._prefix = hmac.digest(ca_key.encode(), b"name " + bytes(secrets_dir), "sha256").hex()[:32]
        key = hmac.digest(ca_key.encode(), f"receipts {release}".encode(), "sha256")
        self._cipher = Fernet(base64.urlsafe_b64encode(key))

    def receipts(self) -> dict[str, Receipt]:
        """Return the receipts by part."""
        names = {file.suffix.removeprefix(".") for file in self._directory.glob(f"{self._prefix}.*")}
        return {name: Receipt(**fields) for name in names - {EVALUATION} if (fields := self._load(name))}

    def evaluation(self) -> Evaluation | None:
        fields = self._load(EVALUATION)
        return Evaluation(**fields) if fields else None

    def save(self, name: str, document: Receipt | Evaluation) -> None:
        token = self._cipher.encrypt(zlib.compress(json.dumps({name: asdict(document)}).encode()))
        with contextlib.suppress(OSError):  # a read-only home only makes the next run slower
            self._directory.mkdir(mode=0o700, parents=True, exist_ok=True)
            write_durably(self._directory / f"{self._prefix}.{name}", token)
            for file in self._directory.iterdir():
                if file.stat().st_mtime < time.time() - KEEP_S:
                    file.unlink()

    def _load(self, name: str) -> Any:
        """Return None for a file that is damaged, old, or of another release."""
        try:
            token = (self._directory / f"{self._prefix}.{name}").read_bytes()
            return json.loads(zlib.decompress(self._cipher.decrypt(token, KEEP_S))).get(name)
        except (OSError, InvalidToken):
            return None
