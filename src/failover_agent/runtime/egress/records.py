"""Repair records (`nat#TABLE` in DynamoDB) of route tables moved off a failed NAT instance (W3)."""

from __future__ import annotations

from collections.abc import Mapping

from failover_agent.core.model import Unknown
from failover_agent.core.network.nat import Repair
from failover_agent.ports import LeaseStore

PREFIX = "nat#"
NO_REPAIR: Mapping[str, str] = {}  # records are emptied instead: a node's IAM role cannot delete them


class RepairRecords:
    def __init__(self, store: LeaseStore) -> None:
        self._store = store
        self._read: Mapping[str, Mapping[str, str]] = {}

    def read(self) -> dict[str, Repair] | Unknown:
        """Return the repairs by route table ID."""
        found = self._store.records(PREFIX)
        if isinstance(found, Unknown):
            return found
        self._read = found
        try:
            return {
                key.removeprefix(PREFIX): _decode(key.removeprefix(PREFIX), value)
                for key, value in found.items()
                if value
            }
        except (KeyError, ValueError) as error:
            return Unknown(f"a {PREFIX}… record cannot be read: {error!r}")

    def replace(self, table_id: str, repair: Repair | None) -> bool | Unknown:
        """Replace the record as last read. False if another node has changed it since."""
        key = f"{PREFIX}{table_id}"
        value = NO_REPAIR if repair is None else _encode(repair)
        return self._store.replace_record(key, value, before=self._read.get(key))


def _encode(repair: Repair) -> dict[str, str]:
    return {
        "home": repair.home,
        "home_name": repair.home_name,
        "to": repair.to,
        "led_to": " ".join(repair.earlier_targets),
        "by": repair.by,
        "at": str(repair.at),
        "times": str(repair.times),
    }


def _decode(table_id: str, value: Mapping[str, str]) -> Repair:
    return Repair(
        table_id,
        home=value["home"],
        home_name=value["home_name"],
        to=value["to"],
        earlier_targets=tuple(value["led_to"].split()),
        by=value["by"],
        at=int(value["at"]),
        times=int(value["times"]),
    )
