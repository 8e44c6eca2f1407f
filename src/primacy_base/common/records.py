"""Dataclasses that are stored as JSON. Unknown fields are ignored: a later release may have added them.

It does without pydantic, whose import would cost a timer more than its work.
"""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from dataclasses import asdict, fields, is_dataclass
from pathlib import Path
from types import UnionType
from typing import Any, TypeVar, get_args, get_origin, get_type_hints

from .files import write_durably

T = TypeVar("T")


def from_json(kind: type[T], plain: Any) -> T:
    """Build the dataclass `kind`, and those within it, from decoded JSON. Raises ValueError."""
    try:
        record: T = _convert(kind, plain)
    except (TypeError, AttributeError) as error:
        raise ValueError(str(error)) from error
    return record


def load(kind: type[T], path: Path) -> T:
    """Read a record from a file. Raises OSError and ValueError."""
    return from_json(kind, json.loads(path.read_text()))


def load_or_default(kind: type[T], path: Path) -> T:
    """Read a record, or return one with its defaults if the file is missing or damaged."""
    try:
        return load(kind, path)
    except (OSError, ValueError):
        return kind()


def save(path: Path, record: Any, *, mode: int = 0o600) -> None:
    """Write a record durably. Raises OSError."""
    write_durably(path, json.dumps(asdict(record)), mode=mode)


def _convert(kind: Any, plain: Any) -> Any:
    origin, arguments = get_origin(kind), get_args(kind)
    if isinstance(kind, type) and is_dataclass(kind):
        hints, names = get_type_hints(kind), {field.name for field in fields(kind) if field.init}
        return kind(**{name: _convert(hints[name], value) for name, value in plain.items() if name in names})
    if origin is UnionType and arguments[1:] == (type(None),):
        return None if plain is None else _convert(arguments[0], plain)
    if origin in (Mapping, dict):
        return {key: _convert(arguments[1], value) for key, value in plain.items()}
    if origin in (Sequence, list):
        return [_convert(arguments[0], value) for value in plain]
    if origin is tuple:
        kinds = arguments[:1] * len(plain) if arguments[-1] is ... else arguments
        return tuple(_convert(*pair) for pair in zip(kinds, plain, strict=True))
    return plain
