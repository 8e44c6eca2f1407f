"""Read and conditionally write the witness: one record in a table of a third region (X1, X2)."""

from __future__ import annotations

from failover_agent.core.model import Unknown
from failover_agent.core.regions.partner import Witness
from failover_agent.ports import LeaseStore

KEY = "term"


def partition_key(cluster: str, partner: str) -> str:
    return "+".join(sorted((cluster, partner)))


def read(store: LeaseStore) -> Witness | Unknown | None:
    """Read consistently. None: there is no such record."""
    records = store.records(KEY)
    if isinstance(records, Unknown):
        return records
    record = records.get(KEY)
    if record is None:
        return None
    if not record.get("term", "").isdecimal() or record.get("ended") not in ("yes", "no"):
        return Unknown(f"the witness's item cannot be read: {dict(record)}")
    return Witness(int(record["term"]), record["ended"] == "yes")


def replace(store: LeaseStore, new: Witness, before: Witness | None) -> bool | Unknown:
    """Write `new` if the record is still `before`. False if it is not."""
    return store.replace_record(KEY, _to_record(new), before=_to_record(before) if before else None)


def _to_record(witness: Witness) -> dict[str, str]:
    return {"term": str(witness.term), "ended": "yes" if witness.ended else "no"}
