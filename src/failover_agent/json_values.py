"""JSON encoding of core values, for peers and for the agent's next run.

Types are never coerced: `true` is not an epoch. Unknown fields are ignored, since agents may be a release
apart, except in a lease item that will be written again (`decode_item`).

A dataclass field's name is its JSON key, and keys stay as released. A field that was renamed since has its
key in `metadata={"alias": …}`.
"""

from __future__ import annotations

import json
from typing import Any, TypeVar

from pydantic import GetCoreSchemaHandler, TypeAdapter, ValidationError
from pydantic_core import core_schema as schema

from failover_agent.core.model import LEASE_SCHEMA_VERSION, LeaseItem, Unknown

T = TypeVar("T")
_adapters: dict[type, TypeAdapter[Any]] = {}  # cached: slow to build


class NotUnderstood(Exception):
    """The input is not a valid value. It is ignored and does not count as a response."""


def encode(value: object) -> dict[str, Any]:
    plain: dict[str, Any] = _adapter(type(value)).dump_python(value, mode="json", by_alias=True)
    return plain


def decode(kind: type[T], plain: object) -> T:
    """Decode a value of type `kind`. Raises NotUnderstood."""
    return decode_text(kind, json.dumps(plain))


def decode_text(kind: type[T], text: str | bytes) -> T:
    """Decode a value of type `kind`. Raises NotUnderstood."""
    try:
        value: T = _adapter(kind).validate_json(text, strict=True)
    except ValidationError as error:
        first = error.errors()[0]
        where = ".".join(map(str, first["loc"])) or kind.__name__
        raise NotUnderstood(f"{where}: {first['msg']}, not {first['input']!r}") from error
    return value


def decode_item(plain: object) -> LeaseItem:
    """Decode a lease item that must survive a round trip unchanged.

    Raises NotUnderstood.
    """
    item = decode(LeaseItem, plain)
    assert isinstance(plain, dict), "nothing else is an item"
    if item.schema_version > LEASE_SCHEMA_VERSION:
        raise NotUnderstood(f"an item of schema version {item.schema_version}")
    if not encode(item).items() >= plain.items():
        raise NotUnderstood("the item has fields that this agent does not know")
    return item


def _adapter(kind: type) -> TypeAdapter[Any]:
    if kind not in _adapters:
        _adapters[kind] = TypeAdapter(kind)
    return _adapters[kind]


def _unknown_schema(*_: object) -> schema.CoreSchema:
    """Encode only the reason: the underlying error is local to this process."""
    why = schema.typed_dict_schema({"unknown": schema.typed_dict_field(schema.str_schema(), required=True)})
    return schema.no_info_after_validator_function(
        lambda plain: Unknown(plain["unknown"]),
        why,
        serialization=schema.plain_serializer_function_ser_schema(lambda unknown: {"unknown": unknown.why}),
    )


# The core does not import pydantic, so the encoding of Unknown is attached here.
Unknown.__get_pydantic_core_schema__ = _unknown_schema  # type: ignore[attr-defined]


def _item_for_older_agents(source: Any, handler: GetCoreSchemaHandler) -> schema.CoreSchema:
    """Omit fields that older agents do not know, as long as they have the value that those assume."""

    def dump(item: LeaseItem, dump_fields: Any) -> dict[str, Any]:
        plain: dict[str, Any] = dump_fields(item)
        if item.stack == "agents":
            plain.pop("stack", None)
        if item.upgrade is None:
            plain.pop("upgrade", None)
        if item.pairing is None:
            plain.pop("pairing", None)
        if not item.early_claimants:
            plain.pop("early_claimants", None)
        if not item.retired:
            plain.pop("retired", None)
        if not item.revoked_by:
            plain.pop("revoked_by", None)
        if item.have_all_wal is None:
            plain.pop("have_all_wal", None)
        if not item.has_turns:
            for name in ("clients", "turn", "given_to"):
                plain.pop(name, None)
        return plain

    return {**handler(source), "serialization": schema.wrap_serializer_function_ser_schema(dump)}


LeaseItem.__get_pydantic_core_schema__ = _item_for_older_agents  # type: ignore[attr-defined]
