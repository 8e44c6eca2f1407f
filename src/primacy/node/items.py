"""An item in the cluster's partition in DynamoDB, for the state that outlasts any node."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING

from failover_agent.errors import AgentError, StoreUnreachable

if TYPE_CHECKING:
    from failover_agent.ports import LeaseStore

Attributes = Mapping[str, str]


@dataclass(frozen=True, slots=True)
class Item:
    """An item's key, and its name in messages. Every method raises `error` if DynamoDB does not answer."""

    key: str
    name: str
    error: type[AgentError] = StoreUnreachable

    def read(self, store: LeaseStore) -> Attributes | None:
        return self.read_all(store).get(self.key)

    def read_all(self, store: LeaseStore) -> Mapping[str, Attributes]:
        """Return the items whose keys begin with this key."""
        if not isinstance(items := store.records(self.key), Mapping):
            raise self._error(f"the read failed ({items.why})", "Try again once DynamoDB answers.")
        return items

    def write(self, store: LeaseStore, attributes: Attributes) -> None:
        if (unknown := store.put_record(self.key, attributes)) is not None:
            raise self._unconfirmed(unknown.why)

    def replace(self, store: LeaseStore, attributes: Attributes, before: Attributes | None) -> bool:
        """Write the item only if it still equals `before`, as `read` returned it. True if it did."""
        if not isinstance(written := store.replace_record(self.key, attributes, before=before), bool):
            raise self._unconfirmed(written.why)
        return written

    def _unconfirmed(self, why: str) -> AgentError:
        hint = "Check `primacy status` before you run the command again."
        return self._error(f"the write was not confirmed, but may have succeeded ({why})", hint)

    def _error(self, why: str, hint: str) -> AgentError:
        return self.error.about(f"{self.name} in DynamoDB", value=why, expected="an answer", hint=hint)
