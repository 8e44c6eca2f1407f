"""JSON encoding of the requests that one agent relays for another, and of their outcomes."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from failover_agent.core.lease.promises import is_silence
from failover_agent.core.model import (
    LeaseItem,
    Refused,
    Unknown,
    Version,
    WriteAccepted,
    WriteOutcome,
)
from failover_agent.errors import LeaseUnreadable
from failover_agent.json_values import NotUnderstood, decode, decode_item, encode


def encode_write(item: LeaseItem, only_if: Version) -> dict[str, Any]:
    return {"item": encode(item), "only_if": encode(only_if)}


def decode_write(plain: Mapping[str, Any]) -> tuple[LeaseItem, Version]:
    """Decode a lease write. Raises NotUnderstood: an item of a newer schema must not be relayed."""
    return decode_item(plain.get("item")), decode(Version, plain.get("only_if"))


def encode_outcome(outcome: WriteOutcome) -> dict[str, Any]:
    if isinstance(outcome, Refused):
        return {"outcome": "refused", "current": encode(outcome.current) if outcome.current else None}
    if isinstance(outcome, Unknown):
        return {"outcome": "unknown", "unreadable": not is_silence(outcome), "reason": outcome.why}
    return {"outcome": "landed"}


def decode_outcome(plain: Mapping[str, Any]) -> WriteOutcome:
    """Decode an outcome. Anything unrecognized is Unknown, never a success or a refusal."""
    kind = plain.get("outcome")
    if kind == "landed":
        return WriteAccepted()
    try:
        if kind == "refused":
            current = plain.get("current")
            return Refused(None if current is None else decode_item(current))
    except NotUnderstood as error:
        return _refused_unread(str(error))  # refused, but the current item is unreadable
    why = str(plain.get("reason") or plain.get("why") or plain)
    return _refused_unread(why) if plain.get("unreadable") is True else Unknown(why)


def _refused_unread(why: str) -> Unknown:
    return Unknown(
        why,
        LeaseUnreadable.about(
            "the lease item, as a peer found it",
            value=why,
            expected="one that this agent can read",
            hint="Upgrade this node's agent.",
        ),
    )


def decode_targets(plain: Mapping[str, Any]) -> Mapping[str, str] | Unknown:
    targets = plain.get("targets")
    if not isinstance(targets, Mapping) or not all(isinstance(v, str) for v in targets.values()):
        return Unknown(str(plain.get("why", "no targets")))
    return {str(table): target for table, target in targets.items()}
