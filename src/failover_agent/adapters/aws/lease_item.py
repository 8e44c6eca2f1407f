"""Maps the lease to a DynamoDB item: one typed attribute per field, readable in the console."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, cast, get_args

from failover_agent.core.model import (
    LEASE_SCHEMA_VERSION,
    PAIR_SCHEMA_VERSION,
    TURN_SCHEMA_VERSION,
    Fork,
    Holder,
    LeaseItem,
    Mode,
    Pairing,
    PairState,
    Retired,
    Stack,
    SyncSet,
)
from failover_agent.core.replication import lsn
from failover_agent.core.upgrade.upgrading import LeaseUpgrade

Attributes = Mapping[str, Mapping[str, Any]]

PARTITION_KEY = "cluster"
SORT_KEY = "item"
LEASE_KEY = "lease"


class NotReadable(Exception):
    """The item is damaged or has a newer schema, so this agent must not interpret it."""


class OfNewerSchema(NotReadable):
    """A newer agent wrote the item, and this one would misread it."""


def to_attributes(item: LeaseItem) -> dict[str, dict[str, Any]]:
    holder = item.holder or Holder("", "", "")
    return {
        PARTITION_KEY: {"S": item.cluster},
        SORT_KEY: {"S": LEASE_KEY},
        "schema_version": _number(item.schema_version),
        "system_identifier": {"S": item.system_identifier},
        "holder_name": {"S": holder.name},
        "holder_instance_id": {"S": holder.instance_id},
        "holder_nonce": {"S": holder.nonce},
        "epoch": _number(item.epoch),
        "token": {"S": item.token},
        "ttl_s": _number(item.ttl_s),
        "timeline": _number(item.timeline),
        "lsn": _number(item.lsn),
        "sync_members": _names(item.sync.members),
        "sync_k": _number(item.sync.k),
        "sync_version": _number(item.sync.version),
        "sync_incarnations": _names(item.sync.incarnations),
        "may_claim": _names(item.may_claim),
        "claim_needs": {"S": item.claim_needs},
        "offered_to": {"S": item.offered_to},
        "history": _names(tuple(map(_fork_text, item.history))),
        "agent": {"S": item.agent},
        "mode": {"S": item.mode},
        "released_by": {"S": item.released_by},
        "unfenced": _names(tuple(f"{h.name} {h.instance_id} {h.nonce}" for h in item.unfenced)),
        "paused": {"S": item.paused},
        "suspect_after_s": _number(item.suspect_after_s),
        "stack": {"S": item.stack},
        "reserved_timeline": _number(item.reserved_timeline),
        **({"upgrade": {"M": _upgrade_attributes(item.upgrade)}} if item.upgrade else {}),
        **({"early_claimants": _names(item.early_claimants)} if item.early_claimants else {}),
        **(_turn_attributes(item) if item.has_turns else {}),
        **({"pairing": {"M": _pairing_attributes(item.pairing)}} if item.pairing else {}),
        **({"retired": _names(tuple(map(_retired_text, item.retired)))} if item.retired else {}),
        **({"revoked_by": {"S": item.revoked_by}} if item.revoked_by else {}),
        **({} if item.have_all_wal is None else {"have_all_wal": _names(item.have_all_wal)}),
    }


def from_attributes(found: Attributes) -> LeaseItem:
    """Parse the item. Raises NotReadable: an unknown format must pass neither for a lease nor for none."""
    try:
        version = int(found["schema_version"]["N"])
        if version > LEASE_SCHEMA_VERSION:
            raise OfNewerSchema(
                f"the lease has schema version {version}, this agent knows {LEASE_SCHEMA_VERSION}"
            )
        return _item(found, version)
    except (KeyError, ValueError, TypeError) as error:
        raise NotReadable(f"the lease cannot be read: {type(error).__name__}: {error}") from error


def _item(found: Attributes, version: int) -> LeaseItem:
    """Build the lease; attributes of later releases are optional. Raises KeyError, ValueError, TypeError."""
    name = _text(found, "holder_name")
    has_pairing = version == PAIR_SCHEMA_VERSION or "pairing" in found
    return LeaseItem(
        cluster=_text(found, PARTITION_KEY),
        system_identifier=_text(found, "system_identifier"),
        holder=Holder(name, _text(found, "holder_instance_id"), _text(found, "holder_nonce"))
        if name
        else None,
        epoch=int(found["epoch"]["N"]),
        token=_text(found, "token"),
        ttl_s=float(found["ttl_s"]["N"]),
        timeline=int(found["timeline"]["N"]),
        lsn=int(found["lsn"]["N"]),
        sync=SyncSet(
            members=_tuple(found, "sync_members"),
            k=int(found["sync_k"]["N"]),
            version=int(found["sync_version"]["N"]),
            incarnations=_later_tuple(found, "sync_incarnations"),
        ),
        may_claim=_tuple(found, "may_claim"),
        claim_needs=cast(Any, _one_of(("any",), "claim_needs", _text(found, "claim_needs"))),
        offered_to=_text(found, "offered_to"),
        schema_version=version,
        history=tuple(map(_fork, _later_tuple(found, "history"))),
        agent=_later_text(found, "agent"),
        mode=cast(Mode, _one_of(get_args(Mode), "mode", _later_text(found, "mode", "async"))),
        released_by=_later_text(found, "released_by"),
        unfenced=tuple(map(_holder, _later_tuple(found, "unfenced"))),
        paused=_later_text(found, "paused"),
        suspect_after_s=float(found["suspect_after_s"]["N"]) if "suspect_after_s" in found else 0.0,
        stack=cast(Stack, _one_of(get_args(Stack), "stack", _later_text(found, "stack", "agents"))),
        reserved_timeline=int(found["reserved_timeline"]["N"]) if "reserved_timeline" in found else 0,
        upgrade=_upgrade(found["upgrade"]["M"]) if "upgrade" in found else None,
        early_claimants=_later_tuple(found, "early_claimants"),
        pairing=_pairing(found["pairing"]["M"]) if has_pairing else None,
        retired=tuple(map(_retired, _later_tuple(found, "retired"))),
        revoked_by=_later_text(found, "revoked_by"),
        have_all_wal=_tuple(found, "have_all_wal") if "have_all_wal" in found else None,
        **(_turn(found) if version == TURN_SCHEMA_VERSION or "turn" in found else {}),
    )


def _turn_attributes(item: LeaseItem) -> dict[str, dict[str, Any]]:
    return {"clients": {"BOOL": item.clients}, "turn": _number(item.turn), "given_to": _number(item.given_to)}


def _turn(found: Attributes) -> dict[str, Any]:
    numbers = {name: int(found[name]["N"]) for name in ("turn", "given_to")}
    return {"clients": found["clients"]["BOOL"] is True, **numbers}


def _pairing_attributes(own: Pairing) -> dict[str, dict[str, Any]]:
    return {
        "partner": {"S": own.partner},
        "term": _number(own.term),
        "state": {"S": own.state},
        "mode": {"S": own.mode},
        "streamed": {"BOOL": own.streamed},
        "handed_at": {"S": _fork_text(own.handed_at) if own.handed_at else ""},
    }


def _pairing(found: Attributes) -> Pairing:
    return Pairing(
        _text(found, "partner"),
        int(found["term"]["N"]),
        cast(PairState, _one_of(get_args(PairState), "pairing state", _text(found, "state"))),
        cast(Mode, _one_of(get_args(Mode), "pairing mode", _text(found, "mode"))),
        found["streamed"]["BOOL"] is True,
        _fork(end) if (end := _text(found, "handed_at")) else None,
    )


def _upgrade_attributes(plan: LeaseUpgrade) -> dict[str, dict[str, Any]]:
    return {
        "attempt": {"S": plan.attempt},
        "epoch": _number(plan.epoch),
        "from_identifier": {"S": plan.from_identifier},
        "from_version": _number(plan.from_version),
        "to_version": _number(plan.to_version),
    }


def _upgrade(found: Attributes) -> LeaseUpgrade:
    epoch, old, new = (int(found[name]["N"]) for name in ("epoch", "from_version", "to_version"))
    return LeaseUpgrade(_text(found, "attempt"), epoch, _text(found, "from_identifier"), old, new)


def _one_of(allowed: tuple[str, ...], name: str, value: str) -> str:
    if value not in allowed:
        raise NotReadable(f"the lease's {name} is {value!r}, not one of {', '.join(allowed)}")
    return value


def _fork_text(fork: Fork) -> str:
    return f"{fork.timeline} {lsn.show(fork.lsn)}"


def _fork(line: str) -> Fork:
    timeline, _, position = line.partition(" ")
    return Fork(int(timeline), lsn.parse(position))


def _holder(line: str) -> Holder:
    name, instance_id, nonce = line.split(" ")
    return Holder(name, instance_id, nonce)


def _retired_text(old: Retired) -> str:
    return f"{old.name} {old.instance_id}"


def _retired(line: str) -> Retired:
    name, instance_id = line.split(" ")
    return Retired(name, instance_id)


def _number(value: float) -> dict[str, Any]:
    return {"N": repr(value)}


def _names(values: tuple[str, ...]) -> dict[str, Any]:
    return {"L": [{"S": value} for value in values]}


def _text(found: Attributes, name: str) -> str:
    value = found[name]["S"]
    if not isinstance(value, str):
        raise TypeError(f"{name} is not a string")
    return value


def _tuple(found: Attributes, name: str) -> tuple[str, ...]:
    return tuple(str(entry["S"]) for entry in found[name]["L"])


def _later_text(found: Attributes, name: str, before: str = "") -> str:
    """Return the attribute, or `before` if an older agent wrote the item without it."""
    return _text(found, name) if name in found else before


def _later_tuple(found: Attributes, name: str) -> tuple[str, ...]:
    return _tuple(found, name) if name in found else ()
