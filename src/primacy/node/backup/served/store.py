"""Keeps the periods in the repository, one file each, in `archive/STANZA/served/`.

A file never changes, so writers need no lock, and a deposed primary cannot undo what its successor wrote. In
that directory the record shares the fate of the backups: the copy in another region has it, and the partner's
nodes may read it.
"""

from __future__ import annotations

import configparser
import contextlib
import json
import re
import threading
from collections.abc import Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict, dataclass
from pathlib import Path

from failover_agent.errors import AgentError
from primacy.node.backup.served.periods import Period, split
from primacy.node.backup.storage import Storage, open_storage
from primacy_base.common import records

AT_ONCE = 8  # requests
PARTNER_CONFIG = "pgbackrest-partner.conf"  # beside the cluster's own
PARTNER_S = 3.0  # its region may be down
LEFT_FILE = "unrecorded.json"  # in the backup timer's state directory
_FILE = re.compile(r"\d+(-uncertain)?\.json")


@dataclass(frozen=True, slots=True)
class Left:
    """The periods of a migration that has ended while S3 did not answer. The backup timer stores them."""

    periods: Sequence[Period] = ()


class PeriodStore:
    """The record's files in one bucket. Every method raises BackupFailed."""

    def __init__(self, storage: Storage, root: Path) -> None:
        self._storage = storage
        self._root = root

    def generations(self, cluster: str) -> list[str]:
        """Return the cluster's stanzas, oldest first."""
        stanzas = self._storage.names(f"{self._root}/backup")
        return sorted((one for one in stanzas if cluster in (one, split(one)[0])), key=split)

    def read(self, stanzas: Iterable[str]) -> list[Period]:
        """Return the periods in these stanzas. A damaged file makes its period unknown."""
        files = [(stanza, name) for stanza in stanzas for name in self._names(stanza)]
        with ThreadPoolExecutor(AT_ONCE) as pool:
            return list(pool.map(lambda file: self._read(*file), files))

    def add(self, stanza: str, periods: Iterable[Period]) -> None:
        """Write those that the stanza lacks. A certain one replaces its uncertain twin, so it comes last."""
        if self._storage.read(f"{self._root}/archive/{stanza}/archive.info") is None:
            return  # pgBackRest creates a stanza only in an empty directory

        present = set(self._names(stanza))
        for period in sorted(periods, key=lambda one: (one.is_certain, -one.since_us)):
            name = f"{period.since_us}{'' if period.is_certain else '-uncertain'}.json"
            if name not in present:
                self._storage.write(f"{self._directory(stanza)}/{name}", json.dumps(asdict(period)).encode())

    def _directory(self, stanza: str) -> str:
        return f"{self._root}/archive/{stanza}/served"

    def _names(self, stanza: str) -> list[str]:
        return list(filter(_FILE.fullmatch, self._storage.names(self._directory(stanza))))

    def _read(self, stanza: str, name: str) -> Period:
        text = self._storage.read(f"{self._directory(stanza)}/{name}") or b""
        try:
            return records.from_json(Period, json.loads(text))
        except ValueError:
            return Period(int(re.split(r"\D", name)[0]), stanza, is_certain=False)


def location(config: Path) -> Period | None:
    """Return the stanza, bucket and key that a configuration of pgBackRest names; None without the file."""
    parser = configparser.ConfigParser(delimiters="=", interpolation=None, strict=False)
    parser.read(config)
    stanzas = [section for section in parser.sections() if section.partition(":")[0] != "global"]
    if not stanzas:
        return None
    bucket = parser.get("global", "repo1-s3-bucket", fallback="")
    kms_key = parser.get("global", "repo1-s3-kms-key-id", fallback="")
    return Period(0, stanzas[0], is_certain=False, bucket=bucket, kms_key=kms_key)


def of_partner(own_config: Path, timeout_s: float = PARTNER_S) -> tuple[Period | None, list[Period]]:
    """Return the partner's location, and those of its terms that its bucket tells in time."""
    config = own_config.with_name(PARTNER_CONFIG)
    partner = location(config)
    if partner is None:
        return None, []

    periods: list[Period] = []

    def read() -> None:
        with contextlib.suppress(AgentError):
            periods.extend(PeriodStore(*open_storage(config)).read([partner.stanza]))

    reader = threading.Thread(target=read, daemon=True)
    reader.start()
    reader.join(timeout_s)
    return partner, [period for period in periods if period.term and period.stanza == partner.stanza]
