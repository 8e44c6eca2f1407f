"""Bucket replication, and the check of a request's region.

Simulated:
- [documented] a replication rule asynchronously copies new objects under its prefix, but not existing ones
  <S3 user guide: what does Amazon S3 replicate?>
- [documented] delete markers replicate only if the rule says so <S3 user guide: replicating delete markers>
- [assumed] replicas arrive within a second, newest first (AWS: in any order, most within 15 minutes)
- [documented] a request signed for the wrong region: AuthorizationHeaderMalformed <S3 API: error responses>
- [not simulated] the permissions of the replication role, and KMS keys of replicas
"""

from __future__ import annotations

import logging
import threading
from typing import Any

from moto.s3.models import s3_backends

from ec2_lab.api import ACCOUNT
from ec2_lab.api.answers import Refused
from ec2_lab.s3.request import S3Request

log = logging.getLogger(__name__)

DELAY_S = 1.0


class Replication:
    def __init__(self, lock: threading.Lock) -> None:
        """`lock` guards moto."""
        self._lock = lock
        self._pending: list[tuple[str, str, dict[str, Any]]] = []

    def changed(self, bucket: str, keys: list[str]) -> None:
        """Schedule replication of keys that were written or deleted."""
        with self._lock:
            rules = (getattr(_backend().buckets.get(bucket), "replication", None) or {}).get("Rule", ())
            due = [(bucket, key, rule) for rule in rules for key in keys if _covers(rule, key)]
            if due and not self._pending:
                timer = threading.Timer(DELAY_S, self.flush)
                timer.daemon = True
                timer.start()
            self._pending += due

    def flush(self) -> None:
        with self._lock:
            pending, self._pending = self._pending, []
            for bucket, key, rule in reversed(pending):
                try:
                    _replicate(bucket, key, rule)
                except Exception:  # e.g. a deleted bucket; S3 would only mark the object as failed
                    log.exception("%s/%s was not replicated", bucket, key)


def refuse_other_region(call: S3Request) -> None:
    """Reject a host's request for the wrong region. The controller's SDK would follow the redirect."""
    bucket = _backend().buckets.get(call.bucket)
    if bucket is not None and call.region not in ("", bucket.region_name):
        text = f"the region '{call.region}' is wrong; expecting '{bucket.region_name}'"
        raise Refused("AuthorizationHeaderMalformed", f"The authorization header is malformed; {text}", 400)


def _covers(rule: dict[str, Any], key: str) -> bool:
    prefix = (rule.get("Filter") or rule).get("Prefix") or ""
    return rule["Status"] == "Enabled" and key.startswith(prefix)


def _replicate(bucket: str, key: str, rule: dict[str, Any]) -> None:
    backend, destination = _backend(), rule["Destination"]["Bucket"].rpartition(":")[2]
    if found := backend.get_object(bucket, key):
        backend.copy_object(found, destination, key)
    elif rule.get("DeleteMarkerReplication", {}).get("Status") == "Enabled":
        backend.delete_object(destination, key)


def _backend() -> Any:
    return s3_backends[ACCOUNT]["aws"]
