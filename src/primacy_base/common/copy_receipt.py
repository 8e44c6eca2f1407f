"""The controller's record of the objects that it has found in the backups' copy, or has copied there.

Such an object keeps its replication status, even FAILED, and the nodes cannot read the copy. So they need
this record to tell a repaired hole from an open one.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

KEY = "primacy-copy.json"  # in the cluster's bucket, outside the prefix that is replicated


@dataclass(frozen=True, slots=True)
class Receipt:
    before_s: float  # the copy has every object that was written before this time
    later: Mapping[str, str] = field(default_factory=dict)  # and these: the ETag of each, by key

    def covers(self, key: str, etag: str, written_s: float) -> bool:
        return written_s < self.before_s or self.later.get(key) == etag
