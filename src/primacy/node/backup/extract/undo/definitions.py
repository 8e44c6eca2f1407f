"""A database's definitions as pg_dump sees them: lists them, prints some as SQL, and compares two states."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, field

from primacy.node.backup.extract.request import Restored
from primacy.node.backup.extract.undo.script import EXACT

SHOWN_LINES = 3
# Before PostgreSQL 15, pg_dump prints these in other words once the schema was created again.
_PUBLIC = "acl SCHEMA public"
_PUBLIC_ACL = """
SELECT unnest(coalesce(nspacl, acldefault('n', nspowner)))::text FROM pg_namespace WHERE nspname = 'public'
"""
_LISTED = re.compile(rb"^(\d+); (\d+) (\d+) (.*)$", re.MULTILINE)
_HEADER = re.compile(r"^-- (?:Data for )?Name: (.*); Type: (.*?); Schema: (.*?); Owner: .*\n", re.MULTILINE)
# The tables that a publication excludes, which pg_dump lists in no particular order.
_EXCEPT = re.compile(r"(?<= FOR ALL TABLES EXCEPT \().*(?=\)(?:, ALL SEQUENCES)? WITH \()")
# Comments, and settings that belong to the next entry.
_NO_DEFINITION = re.compile(r"--$|-- PostgreSQL database dump|SET default_table|\\(un)?restrict |$")
# The script has its own settings. A node's psql may be older than this pg_restore, and not know \restrict.
_REPLACED = re.compile(
    rb"^(\\restrict \w+|SELECT pg_catalog.set_config\('search_path'.*|SET row_security = off;)\n",
    re.MULTILINE,
)
_UNRESTRICT = re.compile(rb"\\unrestrict \w+\s*\Z")


@dataclass(frozen=True, slots=True)
class Entry:
    """A line of `pg_restore --list`. It is equal in two dumps for as long as the object exists."""

    number: int = field(compare=False)
    catalog: int  # 0 for a part of another object, such as its comment
    oid: int
    description: bytes  # kind, schema, name and owner

    def is_a(self, *kinds: bytes) -> bool:
        return self.description.startswith(tuple(kind + b" " for kind in kinds))


class Definitions:
    """An archive of the database's present definitions, without rows."""

    def __init__(self, restored: Restored, name: str) -> None:
        self._restored = restored
        self._archive = restored.path(f"{name}.definitions")
        # Unlike --schema-only, these keep the order in which materialized views are refreshed.
        sections = ("--section=pre-data", "--section=post-data", "--no-blobs")
        restored.pg_dump(self._archive.name, "--format=custom", *sections, settings=EXACT)
        with restored.connect() as connection:
            self._public_acl = [item for (item,) in connection.execute(_PUBLIC_ACL)]

    def entries(self, section: str) -> list[Entry]:
        """Return those of pre-data or post-data, in an order in which they can be loaded."""
        listed = _LISTED.findall(self._pg_restore("--list", f"--section={section}"))
        return [Entry(int(number), int(catalog), int(oid), rest) for number, catalog, oid, rest in listed]

    def sql(self, entries: Collection[Entry]) -> bytes:
        if not entries:
            return b""
        wanted = self._archive.with_suffix(".list")
        wanted.write_text("".join(f"{entry.number};\n" for entry in entries))
        wanted.chmod(0o644)
        text = self._pg_restore(f"--use-list={wanted}")
        preamble, header, rest = text.partition(b"; Type: ")
        return _REPLACED.sub(b"", preamble) + header + _UNRESTRICT.sub(b"", rest)

    def by_name(self, encoding: str) -> dict[str, list[str]]:
        """Return the lines of each definition, by a name such as `policy public.orders own`."""
        _, *fields = _HEADER.split(_decoded(self._pg_restore("--create"), encoding))
        found: dict[str, list[str]] = defaultdict(list)
        for name, kind, schema, text in zip(*[iter(fields)] * 4, strict=True):
            qualified = name if schema == "-" else f"{schema}.{name}"
            if kind == "PUBLICATION":
                text = _EXCEPT.sub(lambda tables: ", ".join(sorted(tables[0].split(", "))), text)
            lines = [line.strip().removesuffix(",") for line in text.split("\n")]
            found[f"{kind.lower()} {qualified}"] += [line for line in lines if not _NO_DEFINITION.match(line)]
        return {**found, _PUBLIC: self._public_acl}

    def _pg_restore(self, *options: str) -> bytes:
        output = self._archive.with_suffix(".output")
        restored = self._restored
        restored.require(restored.program("pg_restore"), *options, f"--file={output}", str(self._archive))
        return output.read_bytes()


def differences(before: dict[str, list[str]], after: dict[str, list[str]]) -> Iterator[str]:
    """Yield a sentence for each definition that is not the same in two results of `by_name`."""
    for name in before | after:
        if name not in after:
            yield f"{name} is missing"
        elif name not in before:
            yield f"{name} is new: {_some(after[name])}"
        elif before[name] != after[name]:
            yield f"{name} {_change(before[name], after[name])}"


def _change(before: Sequence[str], after: Sequence[str]) -> str:
    changes = {
        "lacks": [line for line in before if line not in after],
        "has": [line for line in after if line not in before],
    }
    clauses = [f"{verb} {_some(lines)}" for verb, lines in changes.items() if lines]
    return ", and ".join(clauses) or "has its columns or clauses in another order"


def _some(lines: Sequence[str]) -> str:
    more = f" and {len(lines) - SHOWN_LINES} more lines" if len(lines) > SHOWN_LINES else ""
    return " ".join(f"`{line}`" for line in lines[:SHOWN_LINES]) + more


def _decoded(text: bytes, encoding: str) -> str:
    try:
        return text.decode(encoding.replace("WIN", "cp"), "backslashreplace")
    except LookupError:  # Python has no codec of that name
        return text.decode("utf-8", "backslashreplace")
