"""Fence records (`fenced#NAME` in DynamoDB), written before each fence so that any node can undo it."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass

from failover_agent.core.model import Unknown
from failover_agent.journal import Journal
from failover_agent.ports import LeaseStore

PREFIX = "fenced#"

# The states of a record, as stored
REQUESTED = "asked"
FENCED = "fenced"
LIFTED = "lifted"


@dataclass(frozen=True, slots=True)
class FenceRecord:
    name: str
    instance_id: str
    state: str
    method: str = ""  # the fencing method, or `BY_OPERATOR`
    by: str = ""
    epoch: int = 0
    at: int = 0  # Unix time on the node that wrote it
    before: tuple[tuple[str, str], ...] = ()


class FenceRecords:
    def __init__(self, store: LeaseStore, journal: Journal) -> None:
        self._store = store
        self._journal = journal

    def write(self, record: FenceRecord) -> Unknown | None:
        value = {
            "instance_id": record.instance_id,
            "state": record.state,
            "method": record.method,
            "by": record.by,
            "epoch": str(record.epoch),
            "at": str(record.at),
            "before": json.dumps(dict(record.before), sort_keys=True),
        }
        answer = self._store.put_record(f"{PREFIX}{record.name}", value)
        if isinstance(answer, Unknown):
            self._journal.problem("recording a fence", answer)
        else:
            self._journal.resolved("recording a fence")
        return answer

    def read(self) -> dict[str, FenceRecord] | Unknown:
        """Return the fence records by node name."""
        where = "reading the fence records"
        found = self._store.records(PREFIX)
        if isinstance(found, Unknown):
            self._journal.problem(where, found)
            return found
        records: dict[str, FenceRecord] = {}
        for key, value in found.items():
            try:
                record = _decode(key.removeprefix(PREFIX), value)
                records[record.name] = record
            except (AttributeError, KeyError, ValueError) as error:
                return Unknown(f"{key} cannot be read: {error!r}")
        self._journal.resolved(where)
        return records

    def of(self, name: str, instance_id: str) -> FenceRecord | Unknown | None:
        """Return the record for this instance, ignoring one for another instance with the same name."""
        records = self.read()
        if isinstance(records, Unknown):
            return records
        record = records.get(name)
        return record if record is not None and record.instance_id == instance_id else None


def _decode(name: str, value: Mapping[str, str]) -> FenceRecord:
    return FenceRecord(
        name,
        value["instance_id"],
        value["state"],
        value["method"],
        value["by"],
        int(value["epoch"]),
        int(value["at"]),
        tuple(sorted((str(k), str(v)) for k, v in json.loads(value["before"]).items())),
    )
