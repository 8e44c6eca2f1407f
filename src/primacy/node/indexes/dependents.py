"""Finds the behaviours of PostgreSQL on which an index or a stored value depends.

pg_depend omits built-in functions and collations, so this follows the stored expressions instead: through
functions, operators, operator classes, types and views. It only reads catalogs, and runs no user's code. It
may find too much: a word in a function's source counts as every object of that name.

A reference is a label of PostgreSQL's node trees with an OID, such as "funcid 870". A behaviour is one of the
names below. Those that vary by collation include it, as in "case:pg_catalog.pg_c_utf8".
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator

from primacy.node.databases import Connection

ICU_ORDER = "icu_order"
LIBC_ORDER = "libc_order"
CASE = "case"
CASEFOLD = "casefold"
CLASSES = "classes"
NORMALIZE = "normalize"
ASSIGNED = "assigned"
UNACCENT = "unaccent"
WORDS = "words"
TEXT_SEARCH = "text_search"
LTREE = "ltree"
ORDERS = (ICU_ORDER, LIBC_ORDER)
_BY_COLLATION = (CASE, CASEFOLD, CLASSES)
DEFAULT_COLLATION = "coll 100"
_ANYTHING = (*_BY_COLLATION, NORMALIZE, ASSIGNED, UNACCENT, WORDS, TEXT_SEARCH, DEFAULT_COLLATION)
# By "library:symbol". Built-in functions have no library.
_COMPILED = {
    r"^:(lower|upper|initcap|\w+icn?like)$": (CASE,),
    r"^:casefold$": (CASEFOLD,),
    r"^:(\w*regex|jsonb_path_)": (CASE, CLASSES),
    r"^:unicode_(normalize|is_normalized)": (NORMALIZE,),
    r"^:unicode_assigned$": (ASSIGNED,),
    r"^:(\w*to_ts(vector|query)|ts_(match_t[tq]|headline|lexize|parse))": (TEXT_SEARCH,),
    r"^citext:": (CASE, DEFAULT_COLLATION),
    r"^unaccent:": (UNACCENT,),
    r"^pg_trgm:": (WORDS,),
    r"^ltree:(_?ltree_compress|.*(q_r?regex|q_r?exec))": (LTREE,),
}
_UNDERSTOOD = ("", "citext", "unaccent", "pg_trgm", "ltree", "btree_gist", "btree_gin", "hstore", "pgcrypto")
_KEYWORDS = {"ilike": (CASE,), "similar": (CLASSES,), "normalized": (NORMALIZE,), "execute": _ANYTHING}


def kind_of(behaviour: str) -> str:
    return behaviour.partition(":")[0]


def references(tree: str) -> str:
    """Return SQL for the array of references in a node tree, which is given as an SQL expression."""
    return _REFERENCES.format(tree)


_REFERENCES = r"""ARRAY(
    SELECT DISTINCT CASE WHEN m[1] ~ 'coll' THEN 'coll' WHEN m[1] ~ 'type' THEN 'type'
                         WHEN m[1] ~ 'fnoid' THEN 'funcid' ELSE m[1] END || ' ' || m[2]
      FROM regexp_matches(({})::text COLLATE "C",
           ':(funcid|aggfnoid|winfnoid|opno|relid|row_typeid|\w*type|\w*coll\w*) ([1-9]\d*)', 'g') m)"""
_FUNCTION = f"""
SELECT lanname, 'text'::regtype = ANY (proargtypes),
       CASE WHEN lanname IN ('c', 'internal') THEN concat(substring(probin, '[^/]*$'), ':', prosrc) END,
       {references("concat(to_jsonb(p) ->> 'prosqlbody', proargdefaults)")}
       || ARRAY(SELECT 'funcid ' || refobjid FROM pg_depend  -- an aggregate's functions
                 WHERE (classid, objid, refclassid) = (p.tableoid, p.oid, p.tableoid))
  FROM pg_proc p JOIN pg_language l ON l.oid = prolang WHERE p.oid = %(oid)s
"""  # noqa: S608
_SOURCE = r"""
WITH f AS MATERIALIZED (
    SELECT prosrc, ARRAY(SELECT DISTINCT m[1] FROM regexp_matches(lower(prosrc), '\w+', 'g') m) AS words
      FROM pg_proc WHERE oid = %(oid)s
), named (label, oid, name) AS (
    SELECT 'funcid ', oid, proname FROM pg_proc
    UNION ALL SELECT 'funcid ', oprcode::oid, oprname FROM pg_operator
    UNION ALL SELECT 'type ', oid, typname FROM pg_type
    UNION ALL SELECT 'relid ', oid, relname FROM pg_class WHERE relkind = 'v'
    UNION ALL SELECT 'coll ', oid, collname FROM pg_collation, f WHERE 'collate' = ANY (words)
)
SELECT label || oid FROM named, f
 WHERE lower(name) = ANY (words) OR (strpos(prosrc, name) > 0 AND name ~ '\W')
UNION SELECT word FROM f, unnest(words) word WHERE word = ANY (%(keywords)s)
"""
# jsonb compares its strings by the default collation, and so may an extension's type.
_TYPE = f"""
SELECT unnest(ARRAY['type ' || typbasetype, 'type ' || typelem,
       CASE WHEN typname = 'jsonb' OR (oid >= 16384 AND typtype = 'b' AND typelem = 0)
            THEN '{DEFAULT_COLLATION}' END,
       CASE WHEN typname = 'citext' THEN '{CASE}' WHEN typname ~ '^ts(vector|query)$' THEN '{TEXT_SEARCH}' END
       ]) FROM pg_type WHERE oid = %(oid)s
UNION SELECT unnest(ARRAY['type ' || atttypid, 'coll ' || attcollation])
        FROM pg_type t JOIN pg_attribute ON attrelid = typrelid WHERE t.oid = %(oid)s AND attnum > 0
UNION SELECT unnest(ARRAY['type ' || rngsubtype, 'coll ' || rngcollation, 'opclass ' || rngsubopc])
        FROM pg_range r WHERE %(oid)s IN (rngtypid, (to_jsonb(r) ->> 'rngmultitypid')::oid)
"""  # noqa: S608
_FOLLOWED = {
    "type": _TYPE,
    "opno": "SELECT 'funcid ' || oprcode::oid FROM pg_operator WHERE oid = %(oid)s",
    "opclass": """
        SELECT 'funcid ' || amproc::oid FROM pg_opclass c JOIN pg_amproc ON amprocfamily = opcfamily
         WHERE c.oid = %(oid)s AND c.oid >= 16384""",
    "relid": f"""
        SELECT unnest({references("ev_action")}) FROM pg_rewrite WHERE ev_class = %(oid)s AND ev_type = '1'
        """,  # noqa: S608
}
# C, POSIX and the builtin provider compare bytes. C.UTF-8 is the C library's, although it has no version.
COLLATIONS = """
SELECT c.oid, collnamespace::regnamespace || '.' || quote_ident(collname) AS name,
       CASE WHEN is_default THEN coalesce(j ->> 'datlocprovider', 'c')
            ELSE collprovider::text END AS provider,
       CASE WHEN is_default THEN datcollate::text ELSE collcollate::text END AS collate,
       CASE WHEN is_default THEN datctype::text ELSE collctype::text END AS ctype,
       CASE WHEN is_default THEN j ->> 'datcollversion' ELSE collversion END AS recorded
  FROM pg_collation c, LATERAL (SELECT collprovider = 'd') one (is_default), pg_database d, to_jsonb(d) j
 WHERE datname = current_database()
"""
_ORDERS = f"""
SELECT 'coll ' || oid, name, CASE WHEN provider = 'i' THEN '{ICU_ORDER}'
       WHEN provider = 'c' AND c.collate NOT IN ('C', 'POSIX') THEN '{LIBC_ORDER}' END
  FROM ({COLLATIONS}) c
"""  # noqa: S608


class Dependence:
    """Follows references in one database. Its methods raise psycopg.Error."""

    def __init__(self, connection: Connection) -> None:
        self._connection = connection
        self._collations = {key: (name, order) for key, name, order in connection.execute(_ORDERS)}
        self._next: dict[str, list[str]] = {}

    def behaviours(self, start: Iterable[str]) -> frozenset[str]:
        reached = self._reachable(start)
        by_collation = reached.intersection(_BY_COLLATION)
        behaviours = {one for one in reached - by_collation if " " not in one}

        for reference in reached & self._collations.keys():
            collation, order = self._collations[reference]
            behaviours |= {f"{kind}:{collation}" for kind in (order, *by_collation) if kind}
        return frozenset(behaviours)

    def _reachable(self, start: Iterable[str]) -> set[str]:
        reached = set()
        pending = list(start)
        while pending:
            reference = pending.pop()
            if reference in reached:
                continue
            reached.add(reference)
            if reference not in self._next:
                self._next[reference] = self._follow(reference)
            pending += self._next[reference]
        return reached

    def _follow(self, reference: str) -> list[str]:
        label, _, oid = reference.partition(" ")
        if label == "funcid":
            return self._function(oid)
        if label not in _FOLLOWED or oid == "0":
            return []
        return [one for (one,) in self._connection.execute(_FOLLOWED[label], {"oid": oid}) if one]

    def _function(self, oid: str) -> list[str]:
        row = self._connection.execute(_FUNCTION, {"oid": oid}).fetchone()
        if row is None:
            return []

        language, takes_text, symbol, recorded = row
        if symbol:
            return [*recorded, *_of_compiled(symbol, takes_text)]
        if language in ("sql", "plpgsql"):
            return [*recorded, *self._of_source(oid)]
        return [*recorded, *_ANYTHING]

    def _of_source(self, oid: str) -> Iterator[str]:
        yield DEFAULT_COLLATION
        for (word,) in self._connection.execute(_SOURCE, {"oid": oid, "keywords": list(_KEYWORDS)}):
            yield from _KEYWORDS.get(word, (word,))


def _of_compiled(symbol: str, takes_text: bool) -> Iterator[str]:
    for pattern, behaviours in _COMPILED.items():
        if re.match(pattern, symbol):
            yield from behaviours

    library = symbol.partition(":")[0]
    if takes_text and library not in _UNDERSTOOD:
        yield from (CASE, CLASSES, DEFAULT_COLLATION)
