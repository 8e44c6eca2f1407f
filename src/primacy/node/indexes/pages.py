"""Verifies only the pages of a B-tree that have changed since amcheck read all of them.

A migration's source keeps writing, in its own order, between `verify` and the switch. PostgreSQL gives every
page that it changes a later LSN, and each key is in order with its neighbours on the pages that it has not
changed. So the tree is right if the keys of each changed page ascend, from its left sibling's high key to the
first key of its right sibling.

Of two neighbours, only the first column in which they differ matters, and only if that is text: the libraries
have no part in the order of the other types that are read here. Whatever else is met leaves it to amcheck.
"""

from __future__ import annotations

import struct
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import pairwise

from primacy.node.databases import Connection
from primacy.node.indexes.suspects import Index

PAGES_AT_ONCE = 200
MOST_CHANGED = 0.05  # of the pages, above which amcheck is faster
_FEW = 50
_FUNCTION = """
CREATE OR REPLACE FUNCTION pg_temp.page(text, int4) RETURNS bytea
    LANGUAGE c STRICT AS '$libdir/pageinspect', 'get_raw_page'
"""
# Two values of these types are equal exactly if their bytes are.
_COLUMNS = """
SELECT attlen, attalign, c.oid::regcollation::text, indoption[n] & 1 = 1,
       opcdefault AND coalesce(collisdeterministic, true) AND (typtype = 'e' OR atttypid = ANY (
       '{text, varchar, bool, int2, int4, int8, oid, uuid, date, time, timestamp, timestamptz}'::regtype[]))
  FROM pg_index CROSS JOIN generate_series(0, indnkeyatts - 1) n JOIN pg_opclass o ON o.oid = indclass[n]
  JOIN pg_attribute ON (attrelid, attnum) = (indexrelid, n + 1) JOIN pg_type y ON y.oid = atttypid
  LEFT JOIN pg_collation c ON c.oid = indcollation[n]
 WHERE indexrelid = %s::oid ORDER BY n
"""
_BLOCKS = "SELECT pg_relation_size(%s::oid::regclass) / current_setting('block_size')::int"
# A page begins with its LSN, in two little-endian halves.
_PAGE_LSN = " + ".join(f"(get_byte(p, {(at + 4) % 8})::int8 << {8 * at})" for at in range(8))
_CHANGED = f"""
SELECT block FROM generate_series(1, %(blocks)s::int - 1) block, pg_temp.page(%(name)s, block) p
 WHERE {_PAGE_LSN} > %(lsn)s
"""  # noqa: S608
_READ = "SELECT block, pg_temp.page(%s, block) FROM unnest(%s::int[]) block"
_ANY_DESCENDS = """
SELECT FROM unnest(%b::bytea[], %b::bytea[]) pair (a, b)
 WHERE convert_from(a, getdatabaseencoding()) >= convert_from(b, getdatabaseencoding()) COLLATE {} LIMIT 1
"""

# From PostgreSQL's bufpage.h, itup.h and nbtree.h.
_HEADER_BYTES = 24
_LEAF, _DELETED, _HALF_DEAD = 1, 4, 16
_HAS_NULLS, _IS_ALTERNATIVE, _IS_POSTING = 0x8000, 0x2000, 0x2000
_TO_THE_FIRST_KEY = 3  # items: the high key, and on an inner page one without a key
_PIVOT_COLUMNS = 0x0FFF
_ALIGNMENT = {"c": 1, "s": 2, "i": 4, "d": 8}

Key = list[bytes | None]  # a pivot lacks the last columns


class _Unreadable(Exception):
    """The page has something that only PostgreSQL can read."""


@dataclass(frozen=True, slots=True)
class _Column:
    length: int  # -1: text
    alignment: str
    collation: str | None
    descends: bool
    is_plain: bool


@dataclass(frozen=True, slots=True)
class _Page:
    left: int  # the siblings' blocks; 0: none
    right: int
    keys: list[Key]
    high_key: list[Key]  # empty on the last page of a level


def is_still_right(connection: Connection, index: Index, lsn: int) -> bool | None:
    """Judge an index on a primary that was right at `lsn`. None: only amcheck can. Raises psycopg.Error."""
    connection.execute(_FUNCTION)
    (blocks,) = connection.execute(_BLOCKS, (index.oid,)).fetchall()[0]
    words = {"blocks": blocks, "name": index.name, "lsn": lsn}
    changed = [block for (block,) in connection.execute(_CHANGED, words)]
    if not changed:
        return True

    columns = [_Column(*row) for row in connection.execute(_COLUMNS, (index.oid,))]
    is_readable = not index.reads_table and all(column.is_plain for column in columns)
    if not is_readable or len(changed) > max(_FEW, MOST_CHANGED * blocks):
        return None
    batches = (changed[first : first + PAGES_AT_ONCE] for first in range(0, len(changed), PAGES_AT_ONCE))
    try:
        return all(_ascend(connection, columns, _runs(connection, index, columns, one)) for one in batches)
    except _Unreadable:
        return None


def _runs(
    connection: Connection, index: Index, columns: Sequence[_Column], blocks: list[int]
) -> Iterator[list[Key]]:
    """Yield for each page the keys that must ascend."""

    def read(some: list[int], most: int | None = None) -> dict[int, _Page | None]:
        rows = connection.execute(_READ, (index.name, some), binary=True)
        return {block: _parse(page, columns, most) for block, page in rows}

    pages = read(blocks)
    live = [page for page in pages.values() if page]
    siblings = {block for page in live for block in (page.left, page.right)}
    pages |= read(sorted(siblings - {0, *blocks}), _TO_THE_FIRST_KEY)
    edge = _Page(0, 0, [], [])
    for page in live:
        left, right = pages.get(page.left, edge), pages.get(page.right, edge)
        if left is None or right is None:
            raise _Unreadable
        yield [*left.high_key, *page.keys, *page.high_key, *right.keys[:1]]


def _ascend(connection: Connection, columns: Sequence[_Column], runs: Iterator[list[Key]]) -> bool:
    texts: dict[str, list[tuple[bytes, bytes]]] = {}  # by collation
    for first, second in (pair for run in runs for pair in pairwise(run)):
        differences = ((c, a, b) for c, a, b in zip(columns, first, second, strict=False) if a != b)
        column, a, b = next(differences, (None, None, None))
        if column and column.collation and a is not None and b is not None:
            texts.setdefault(column.collation, []).append((b, a) if column.descends else (a, b))

    for collation, pairs in texts.items():
        query = _ANY_DESCENDS.format(collation.replace("%", "%%"))
        if connection.execute(query, [list(side) for side in zip(*pairs, strict=True)]).rowcount:
            return False
    return True


def _parse(page: bytes, columns: Sequence[_Column], most: int | None) -> _Page | None:
    """Read the first `most` items, or all. Returns None for a page that is no longer part of the tree."""
    lower, _, special = struct.unpack_from("<HHH", page, 12)
    left, right, _, flags = struct.unpack_from("<IIIH", page, special)
    if flags & (_DELETED | _HALF_DEAD):
        return None

    pointers = struct.unpack_from(f"<{(lower - _HEADER_BYTES) // 4}I", page, _HEADER_BYTES)
    keys = [_key(page, pointer & 0x7FFF, columns) for pointer in pointers[:most]]
    high_key = [keys.pop(0)] if right else []
    return _Page(left, right, keys if flags & _LEAF else keys[1:], high_key)  # the first has no key there


def _key(page: bytes, at: int, columns: Sequence[_Column]) -> Key:
    offset, info = struct.unpack_from("<HH", page, at + 4)
    if info & 0x1FFF == 8:  # nothing but the header
        return []
    is_pivot = info & _IS_ALTERNATIVE and not offset & _IS_POSTING
    present = struct.unpack_from("<I", page, at + 8)[0] if info & _HAS_NULLS else -1
    at += 16 if info & _HAS_NULLS else 8

    key: Key = []
    for number, column in enumerate(columns[: offset & _PIVOT_COLUMNS] if is_pivot else columns):
        if present >> number & 1:
            start, at = _value(page, at, column)
            key.append(page[start:at])
        else:
            key.append(None)
    return key


def _value(page: bytes, at: int, column: _Column) -> tuple[int, int]:
    """Return where a value's bytes begin and end."""
    if column.length < 0 and page[at] & 1:  # a short text has a header of one byte, and no padding
        return at + 1, at + (page[at] >> 1)

    at += -at % _ALIGNMENT[column.alignment]
    if column.length > 0:
        return at, at + column.length
    (header,) = struct.unpack_from("<I", page, at)
    if header & 3:  # compressed
        raise _Unreadable
    return at + 4, at + (header >> 2)
