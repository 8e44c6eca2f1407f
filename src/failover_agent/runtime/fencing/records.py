"""Fence records (`fenced#NAME` in DynamoDB), written before each fence so that any node can undo it."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass

from failover_agent.core.model import Unknown
from failover_agent.journal import Journal
from failover_agent.ports import LeaseStore

PREFIX = "fenced#"
ASKED, FENCED, LET_BACK = "asked", "fenced", "lifted"  # as stored


@dataclass(frozen=True, slots=True)
class FenceRecord:
    name: str
    instance_id: str
    state: str
    method: str = ""  # or "a person's word"
    by: str = ""
    epoch: int = 0
    at: int = 0  # Unix time on the node that wrote it
    before: tuple[tuple[str, str], ...] = ()


class FenceRecords:
    def __init__(self, store: LeaseStore, journal: Journal) -> None:
        self._store = store
        self._journal = journal

    def write(self, note: FenceRecord) -> Unknown | None:
        value = {
            "instance_id": note.instance_id,
            "state": note.state,
            "method": note.method,
            "by": note.by,
            "epoch": str(note.epoch),
            "at": str(note.at),
            "before": json.dumps(dict(note.before), sort_keys=True),
        }
        answer = self._store.put_record(f"{PREFIX}{note.name}", value)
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
        notes: dict[str, FenceRecord] = {}
        for key, value in found.items():
            try:
                note = _decode(key.removeprefix(PREFIX), value)
                notes[note.name] = note
            except (AttributeError, KeyError, ValueError) as error:
                return Unknown(f"{key} cannot be read: {error!r}")
        self._journal.resolved(where)
        return notes

    def of(self, name: str, instance_id: str) -> FenceRecord | Unknown | None:
        """Return the record for this instance, ignoring one for another instance with the same name."""
        notes = self.read()
        if isinstance(notes, Unknown):
            return notes
        note = notes.get(name)
        return note if note is not None and note.instance_id == instance_id else None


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
