"""Compares two copies of a page. Pure.

The invariant: once two nodes have flushed all changes up to a WAL position, a page that neither has changed
since is the same on both, apart from hints. A later change begins with a full-page image, which replaces the
standby's copy whatever it was.
"""

from __future__ import annotations

import struct
from enum import Enum
from typing import NamedTuple

CHECKED_VERSIONS = (13, 14, 15, 16, 17, 18, 19)  # for the layouts and hints here, and for the SQL of `server`
HEADER = struct.Struct("=IIHHH")  # pd_lsn, pd_lower, pd_upper and pd_special, as `server` sends them
_ITEMS_AT = 24  # the size of a page's entire header
_UNDATED = 1  # a sorted GiST build writes this LSN on the primary, whenever it runs
_NORMAL, _FROZEN = 1, 0x0300  # a line pointer's state; hint bits that together mean more than a hint
_TUPLE = struct.Struct("=8s10xHH")  # xmin and xmax, infomask2, infomask; without command ID and ctid
_TUPLE_HINTS = 0x0F20  # committed or invalid xmin and xmax; combo command ID
# The hints among the flags of an index page, by its last two bytes.
_INDEX_HINTS = {0xFF80: 0x0080, 0xFF81: 0x0018, 0xF093: 0x0001}  # hash, GiST, BRIN
_BTREE_SPECIAL, _BTREE_HINTS, _MAX_CYCLE_ID = 16, 0x0060, 0xFF7F
_GIST, _SP_GIST = 0xFF81, 0xFF82


class Header(NamedTuple):
    lsn: int
    lower: int
    upper: int
    special: int

    @property
    def is_dated(self) -> bool:
        return self.lsn > _UNDATED

    @property
    def is_heap(self) -> bool:
        return self.special.bit_count() == 1  # it has no special space, so this is the page's size


Page = Header | None  # None: the file ends before it
PRESENT = Header(_UNDATED, 0, 0, 0)  # stands for something of which only the existence is compared


class Outcome(Enum):
    SAME = "same"
    CHANGED = "changed"  # on the primary, after the common position
    UNSETTLED = "unsettled"  # only the standby's is newer than the common position; the next one decides
    SUSPECT = "suspect"  # wrong, unless the relation is being extended, truncated or dropped


def headers(data: bytes) -> list[Header]:
    return [Header(high << 32 | low, *rest) for high, low, *rest in HEADER.iter_unpack(data)]


def is_blank(page: Page) -> bool:
    """True if the page holds nothing. Extending a relation is not logged, so only one node may have it."""
    return page is None or (page.lsn == 0 and page.lower <= _ITEMS_AT)


def compare(primary: Page, standby: Page, *, flushed: int, wal_end: int) -> Outcome:
    """Compare headers that were read after both nodes had `flushed`, and before the WAL passed `wal_end`."""
    if primary == standby or (is_blank(primary) and is_blank(standby)):
        return Outcome.SAME
    if primary is None or standby is None:
        return Outcome.SUSPECT
    if primary.lsn == standby.lsn > 0 and not (primary.is_heap or standby.is_heap):
        return Outcome.SAME  # replay need not reproduce an index page exactly: it empties a deleted GIN page
    if not flushed < max(primary.lsn, standby.lsn) <= wal_end:
        return Outcome.SUSPECT
    return Outcome.CHANGED if primary.lsn > flushed else Outcome.UNSETTLED


def have_same_contents(one: bytes, other: bytes) -> bool:
    """True if two pages differ at most in their LSNs, hints and free space.

    LSNs alone can differ for good. A standby stamps a page with every full-page image that a hint caused, but
    the primary only if the buffer was clean. Some index builds log their pages after writing them.
    """
    try:
        return len(one) == len(other) and _contents(one) == _contents(other)
    except struct.error:  # a line pointer leads outside the page
        return False


def _contents(page: bytes) -> object:
    lower, upper, special = bounds = struct.unpack_from("=HHH", page, 12)
    pointers = struct.unpack_from(f"={max(0, lower - _ITEMS_AT) // 4}I", page, _ITEMS_AT)
    if special == len(page):
        return bounds, [_heap_item(page, pointer) for pointer in pointers]
    if not pointers and struct.unpack("=H", page[-2:]) == (_SP_GIST,):
        return _SP_GIST  # it is free; an insert may give it other flags without WAL, and then not use it
    # An index marks dead entries in the state of their line pointers.
    items = [pointer & ~(3 << 15) for pointer in pointers]
    return bounds, items, page[upper:special], _special_space(page[special:])


def _heap_item(page: bytes, pointer: int) -> object:
    at, state, length = pointer & 0x7FFF, pointer >> 15 & 3, pointer >> 17
    if state != _NORMAL:
        return pointer
    xids, infomask2, infomask = _TUPLE.unpack_from(page, at)
    is_frozen = infomask & _FROZEN == _FROZEN
    return pointer, xids, infomask2, infomask & ~_TUPLE_HINTS, is_frozen, page[at + _TUPLE.size : at + length]


def _special_space(space: bytes) -> object:
    if len(space) < 4:
        return space
    flags, kind = struct.unpack("=HH", space[-4:])
    if len(space) == _BTREE_SPECIAL and kind <= _MAX_CYCLE_ID:
        return space[:-4], flags & ~_BTREE_HINTS
    rest = space[8:-4] if kind == _GIST else space[:-4]  # GiST begins with an LSN
    return rest, flags & ~_INDEX_HINTS.get(kind, 0), kind
