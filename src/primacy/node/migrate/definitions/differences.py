"""Finds the differences between two databases' definitions, in both directions."""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Any, Literal

from primacy.node.migrate.definitions.catalogs import AS_OWNER, ORDER
from primacy.node.migrate.definitions.reading import BUILT_IN, Definition, read
from primacy.node.migrate.server import Session

# The check that reports a difference. "expected": two versions or two builds explain it. "uncertain": they
# might, and a user may also have changed the object.
Kind = Literal["expected", "uncertain", "built_in", "column_order", "superusers", "definitions"]
Definitions = dict[str, Definition]
EXISTENCE, PRIVILEGES = "existence", "privileges"
SHOWN_CHARACTERS = 120
_REIMPLEMENTED = ("extension aws_s3", "extension aws_commons")  # see omitted.grant_aws_s3
_LABELS = {"description": "comment", "prosrc": "body", "atttypid": "type", "adbin": "default"}


@dataclass(frozen=True, slots=True)
class Unequal:
    object: str
    aspect: str
    kind: Kind
    there: Any  # on the source
    here: Any

    @property
    def key(self) -> str:
        return f"{self.object}: {self.aspect}"

    @property
    def digest(self) -> str:
        return hashlib.sha256(ascii((self.there, self.here)).encode()).hexdigest()[:16]

    def __str__(self) -> str:
        if self.aspect == EXISTENCE:
            return f"is missing on the {'target' if self.there else 'source'}"
        if self.aspect.endswith(AS_OWNER):
            return "runs with the rights of its owner, who is a superuser on only one side"
        if self.aspect.endswith(("options", "body")):  # they may hold passwords
            return f"differs in {self.aspect}"
        there, here = (_shown(value) for value in (self.there, self.here))
        return f"differs in {self.aspect}: {there} on the source, {here} on the target"


def _shown(value: Any) -> str:
    text = ", ".join(map(str, value)) if isinstance(value, list) else str(value or "")
    text = " ".join(text.encode(errors="backslashreplace").decode().split()) or "none"
    return text if len(text) <= SHOWN_CHARACTERS else f"{text[:SHOWN_CHARACTERS]}…"


def between(source: Session, target: Session, earlier: Definitions | None = None) -> list[Unequal]:
    """Return every difference. `earlier` are the source's definitions, if they have been read already."""
    oldest = min(source.version, target.version)
    there, here = dict(earlier or read(source, oldest)), read(target, oldest)
    for session, own, others in ((source, there, here), (target, here, there)):
        changed = {
            name: one.catalog
            for name, one in others.items()
            if one.provider == BUILT_IN and name not in own and one.catalog != "pg_ts_config"
        }
        if changed:
            unchanged = read(session, oldest, set(changed.values()))
            own.update({name: unchanged[name] for name in changed.keys() & unchanged.keys()})
    names = sorted(there.keys() | here.keys())
    return [one for name in names for one in _of_object(name, there.get(name), here.get(name), there, here)]


def summaries(found: Iterable[Unequal]) -> Iterator[tuple[Unequal, str]]:
    """Yield each object's first difference of each kind, with a sentence about all of them."""
    groups: dict[tuple[str, str], list[Unequal]] = {}
    for one in found:
        groups.setdefault((one.object, one.kind), []).append(one)
    for first, *others in groups.values():
        yield first, f"{first}, and in {len(others)} more" if others else str(first)


def _of_object(
    name: str, old: Definition | None, new: Definition | None, there: Definitions, here: Definitions
) -> Iterator[Unequal]:
    present = [one for one in (old, new) if one]
    provider = next((one.provider for one in present if one.provider), "")
    kind: Kind = "definitions"
    if provider == BUILT_IN:
        is_granted = any(one.has_acl for one in present) and len({one.version for one in present}) > 1
        kind = "uncertain" if is_granted else "built_in"
    elif provider:
        versions = [side[provider].values["", "extversion"] for side in (there, here) if provider in side]
        kind = "built_in" if versions[:1] == versions[1:] else "uncertain"
    if (provider or name) in _REIMPLEMENTED:
        kind = "expected"
    if not (old and new):
        if not provider or (present[0].is_added and kind != "uncertain"):
            yield Unequal(name, EXISTENCE, kind, bool(old), bool(new))
        return
    odd = old.privileges ^ new.privileges
    if odd := odd & (old.regranted | new.regranted) if provider else odd:
        of_grants = "built_in" if kind == "uncertain" else kind
        yield Unequal(name, PRIVILEGES, of_grants, sorted(odd & old.privileges), sorted(odd & new.privileges))
    if not provider or any(one.is_altered or (one.is_added and kind != "uncertain") for one in present):
        yield from _of_values(name, old, new, kind)


def _of_values(name: str, old: Definition, new: Definition, kind: Kind) -> Iterator[Unequal]:
    parts = [{part for part, _ in one.values} for one in (old, new)]
    for part in sorted(parts[0] ^ parts[1]):
        yield Unequal(name, part or "definition", kind, *("present" * (part in side) for side in parts))
    printed = old.printed & new.printed
    for key in sorted(old.values.keys() | new.values.keys()):
        part, column = key
        if (values := (old.values.get(key), new.values.get(key)))[0] == values[1]:
            continue
        if part not in parts[0] & parts[1]:
            continue
        own = kind
        if key in printed and kind == "definitions":
            own = "expected"
        elif key in printed and kind == "built_in" and column != "proconfig" and old.provider != BUILT_IN:
            own = "uncertain"
        elif kind == "definitions" and column in (ORDER, AS_OWNER):
            own = "column_order" if column == ORDER else "superusers"
        label = "owner" if column.endswith("owner") and column != AS_OWNER else _LABELS.get(column, column)
        yield Unequal(name, f"{part}, {label}" if part else label, own, *values)
