"""Speed up moto's serialization without changing its output: the API shares CPUs with the hosts."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from moto.core.serialize import BaseJSONSerializer, XFormedAttributePicker

MOTOS_NAMES = XFormedAttributePicker.get_possible_keys
MOTOS_STRUCTURE = BaseJSONSerializer._serialize_type_structure
_names: dict[tuple[object, ...], tuple[str, ...]] = {}


def apply(amend: Callable[..., None]) -> None:
    amend(XFormedAttributePicker, get_possible_keys=_names_worked_out_once)
    amend(BaseJSONSerializer, _serialize_type_structure=_structure)


def _names_worked_out_once(picker: Any, context: Any) -> tuple[str, ...]:
    """Cache the dozen candidate attribute names that moto computes for every member of every response."""
    parent = getattr(context.shape, "parent", None)
    if parent is None or context.service_model is None:
        return tuple(MOTOS_NAMES(picker, context))
    member = (context.service_model.service_name, parent.name, context.key, type(context.obj))
    if member not in _names:
        _names[member] = tuple(dict.fromkeys(MOTOS_NAMES(picker, context)))
    return _names[member]


def _structure(serializer: Any, serialized: Any, value: Any, shape: Any, key: str) -> None:
    """Serialize only the member that a DynamoDB AttributeValue has, instead of trying all ten."""
    if shape.name != "AttributeValue" or not isinstance(value, dict) or value.keys() - shape.members.keys():
        MOTOS_STRUCTURE(serializer, serialized, value, shape, key)
        return
    serialized[key] = {}
    for kind, content in value.items():
        if content is not None:
            serializer._serialize(serialized[key], content, shape.members[kind], kind)
