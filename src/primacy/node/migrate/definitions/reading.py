"""Reads one database's definitions as values that depend neither on OIDs nor on the server's version."""

from __future__ import annotations

import json
import re
from collections import defaultdict
from collections.abc import Collection, Iterator
from dataclasses import dataclass, field
from typing import Any

from primacy.node.migrate.definitions.catalogs import COMPARED, FIRST_USER_OID, SCHEMAS, Catalog
from primacy.node.migrate.roles import OWN
from primacy.node.migrate.server import Session

Address = tuple[str, int]  # a catalog, and an OID in it
Row = dict[str, Any]
BUILT_IN, CALLS = "PostgreSQL", "functions and operators that it calls"
_COLUMNS = """
    SELECT relname::text, json_object_agg(attname, atttypid::regtype::text) FROM pg_class c
      JOIN pg_attribute ON attrelid = c.oid AND attnum > 0
     WHERE relnamespace = 'pg_catalog'::regnamespace AND relkind = 'r' GROUP BY 1"""
# initdb installs PL/pgSQL last, so a row with a later transaction ID is somebody's change.
_AFTER_INITDB = f"""x.xmin::text::bigint > coalesce((
    SELECT xmin::text::bigint FROM pg_proc
     WHERE proname = 'plpgsql_validator' AND oid < {FIRST_USER_OID} AND xmin::text::bigint < 1000), 1000)"""
# Built-in objects that can change without a new version of their own row.
_CHANGED_TOO = {
    "pg_namespace": "nspname = 'public'",
    "pg_ts_config": "true",
    "pg_class": "oid IN (SELECT attrelid FROM pg_attribute WHERE attacl IS NOT NULL)",
}
# Before PostgreSQL 15, a generated column itself depends on its functions, and does so automatically.
_DEPENDENCIES = f"""
    SELECT CASE WHEN a.oid IS NOT NULL OR r.oid IS NOT NULL THEN 'pg_class' ELSE classid::regclass::text END,
           coalesce(adrelid, ev_class, objid), refclassid::regclass::text, refobjid,
           CASE objsubid WHEN 0 THEN deptype::text ELSE 'n' END, d.xmin::text::bigint
      FROM pg_depend d LEFT JOIN pg_attrdef a ON (classid, objid) = ('pg_attrdef'::regclass, a.oid)
      LEFT JOIN pg_rewrite r ON (classid, objid) = ('pg_rewrite'::regclass, r.oid)
     WHERE refobjid >= {FIRST_USER_OID} AND (deptype IN ('e', 'x')
        OR deptype IN ('a', 'i') AND a.oid IS NULL AND r.oid IS NULL AND objsubid = 0
        OR (deptype = 'n' OR objsubid > 0)
           AND refclassid IN ('pg_proc'::regclass, 'pg_operator'::regclass))"""
# Rows that the table of catalogs reads only for another object: memberships of extensions, the columns that
# own sequences, the options of TOAST tables, and the statistics targets of indexes.
_STAMPED_TOO = (
    f"""SELECT sum(hashtext(d.xmin::text)) FROM pg_depend d WHERE deptype IN ('e', 'x') OR deptype = 'a'
           AND objid IN (SELECT oid FROM pg_class WHERE relkind = 'S' AND relnamespace IN {SCHEMAS})""",
    """SELECT sum(hashtext((relname, reloptions)::text)) FROM pg_class
        WHERE relnamespace = 'pg_toast'::regnamespace AND reloptions IS NOT NULL""",
    "SELECT sum(hashtext(xmin::text)) FROM pg_attribute WHERE attstattarget >= 0 AND attnum > 0",
)
_WITH_EXPRESSIONS = ("pg_class", "pg_constraint", "pg_policy", "pg_trigger", "pg_proc", "pg_statistic_ext")
_INITIAL = """SELECT classoid::regclass::text AS catalog, objoid::bigint AS id, initprivs AS acl, coalesce((
                SELECT 'column ' || attname FROM pg_attribute
                 WHERE (attrelid, attnum) = (objoid, objsubid) AND attnum > 0), '') AS label
                FROM pg_init_privs"""
_NAMES = """SELECT catalog, id, type, identity
              FROM unnest($1::text[], $2::bigint[]) u (catalog, id),
                   pg_identify_object(catalog::regclass, id::oid, 0)"""
_ACL_ITEM = re.compile(r'((?:"[^"]*")+|[^=]*)=([^/]*)/(.*)', re.DOTALL)
_KEYWORDS = "SELECT INSERT UPDATE DELETE TRUNCATE REFERENCES TRIGGER MAINTAIN EXECUTE USAGE CREATE"
_PRIVILEGES = dict(zip("rawdDxtmXUC", _KEYWORDS.split(), strict=True))


@dataclass(slots=True)
class Definition:
    """One object. A value's key is the part that it describes, such as a column, and its own name."""

    catalog: str
    values: dict[tuple[str, str], Any] = field(default_factory=dict)
    printed: set[tuple[str, str]] = field(default_factory=set)  # keys of `values`
    privileges: set[str] = field(default_factory=set)
    # The rest concerns what PostgreSQL or an extension has created, and pg_dump therefore omits.
    provider: str = ""
    version: str = ""  # the provider's
    is_added: bool = False  # to the provider's objects, by a user
    is_altered: bool = False
    has_acl: bool = False  # so a GRANT or a REVOKE may be all that has altered it
    regranted: set[str] = field(default_factory=set)  # privileges that a user has granted or revoked


def read(session: Session, oldest: int, built_in: Collection[str] = ()) -> dict[str, Definition]:
    """Return the objects by name. Unchanged built-in ones are omitted, except in the catalogs `built_in`."""
    return _Reader(session, oldest).read(built_in)


def stamp_query(session: Session, oldest: int) -> str:
    """Return a quick query whose result changes with every definition, but not with temporary objects.

    It sums up the catalogs' row versions. pg_class counts by its values, because TRUNCATE updates it too.
    """
    sums, columns = [], dict(session.rows(_COLUMNS))
    for name in sorted(COMPARED.keys() & columns.keys()):
        version = "x.xmin"
        if name == "pg_class":
            ignored = " ".join(COMPARED[name].left_out.values()).split()
            version = f"ROW({', '.join(one for one in columns[name] if one not in ignored)}, relname)"
        sums.append(f"SELECT sum(hashtext({version}::text)) {_rows_of(name, oldest)}")
    return f"SELECT ARRAY[{', '.join(f'({one})' for one in (*sums, *_STAMPED_TOO))}]::text"


def _rows_of(name: str, oldest: int) -> str:
    catalog = COMPARED[name]
    in_schema = f" AND x.{catalog.schema} IN {SCHEMAS}" if catalog.schema else ""
    return f"FROM {catalog.view or name} x WHERE {catalog.where}{in_schema}".replace("OLDEST", str(oldest))


def _is_later(xid: int, other: int) -> bool:
    return 0 < (xid - other) % 2**32 < 2**31


def _plain(identity: str) -> str:
    """Remove what versions print differently: a name is quoted once it has become a keyword."""
    unquoted = re.sub(r'"([a-z_][a-z0-9_]*)"(?!")|(?:"[^"]*")+', lambda one: one[1] or one[0], identity)
    return re.sub(r"(?<=[(, ])pg_catalog\.", "", unquoted).encode(errors="backslashreplace").decode()


class _Reader:
    def __init__(self, session: Session, oldest: int) -> None:
        self._session, self._oldest = session, oldest
        self._columns: dict[str, dict[str, str]] = dict(session.rows(_COLUMNS))
        self._encoding = "SQL_ASCII" if session.encoding == "SQL_ASCII" else "UTF8"
        self._objects: dict[Address, Definition] = {}
        self._rows: dict[Address, list[tuple[Catalog, Row]]] = defaultdict(list)  # its own row is the first
        self._edges: dict[Address, list[tuple[str, Address, int]]] = defaultdict(list)

    def read(self, built_in: Collection[str]) -> dict[str, Definition]:
        present = {name: catalog for name, catalog in COMPARED.items() if name in self._columns}
        for name in (name for name, catalog in present.items() if not catalog.part_of):
            chosen = f"{_AFTER_INITDB} OR {_CHANGED_TOO.get(name, 'false')}"
            query = self._query(name, "x.oid", f"{chosen} AS is_chosen")
            if name not in built_in:
                query += f" AND (x.oid >= {FIRST_USER_OID} OR {chosen})"
            for row in self._fetch(query):
                self._objects[name, row["id"]] = Definition(name)
                self._rows[name, row["id"]].append((present[name], row))
        for name, catalog in present.items():
            if catalog.part_of:
                self._read_parts(name, *catalog.part_of)
        for name, oid, other, other_oid, kind, xmin in self._session.rows(_DEPENDENCIES):
            self._edges[name, oid].append((kind, (other, other_oid), xmin))
        self._find_providers()
        names = self._names()
        initial = {(row["catalog"], row["id"], row["label"]): row["acl"] for row in self._fetch(_INITIAL)}
        for address in self._objects:
            self._fill(address, names, initial)
        return {" ".join(names[address]): one for address, one in self._objects.items() if address in names}

    def _fetch(self, query: str, *values: object) -> list[Row]:
        """Return rows by way of bytes: an SQL_ASCII database may hold text that is not valid UTF-8."""
        outer = f"SELECT convert_to(coalesce(json_agg(r), '[]')::text, '{self._encoding}') FROM ({query}) r"
        return list(json.loads(self._session.value(outer, *values).decode(errors="surrogateescape")))

    def _read_parts(self, name: str, parent: str, column: str) -> None:
        oids = [oid for catalog, oid in self._objects if parent in ("", catalog)]
        belongs = f"'{parent}' AS catalog" if parent else "classoid::regclass::text AS catalog"
        query = f"{self._query(name, f'x.{column}', belongs)} AND x.{column}::oid = ANY ($1::oid[])"
        for row in self._fetch(query, oids) if oids else ():
            if (address := (row["catalog"], row["id"])) in self._objects:
                self._rows[address].append((COMPARED[name], row))

    def _query(self, name: str, oid: str, more: str) -> str:
        catalog = COMPARED[name]
        listed = [f"{oid}::oid::bigint AS id", "x.xmin::text::bigint AS xmin", more]
        listed += [f"{catalog.label} AS part", *(f'{sql} AS "{key}"' for key, sql in self._values(name))]
        if catalog.schema:
            system = "('pg_catalog'::regnamespace, to_regnamespace('information_schema'))"
            listed.append(f"x.{catalog.schema} IN {system} AS in_system_schema")
        if catalog.acl:
            column, kind, owner = catalog.acl
            listed += [f"{column} AS acl", f"acldefault({kind}, {owner}) AS default_acl"]
            listed.append(f"pg_get_userbyid({owner}) AS acl_owner")
        return f"SELECT {', '.join(listed)} {_rows_of(name, self._oldest)}"

    def _values(self, name: str) -> Iterator[tuple[str, str]]:
        """Yield the name and the expression of each value that this version has."""
        catalog, types = COMPARED[name], self._columns[name]
        for spec in catalog.columns.split():
            column, sign, other = re.split("([>@]|$)", spec, maxsplit=1)
            if column not in types:
                continue
            if sign == "@":
                yield column, (
                    f"array(SELECT attname FROM unnest(x.{column}) WITH ORDINALITY u (n, i) LEFT JOIN"
                    f" pg_attribute a ON (a.attrelid, a.attnum) = (x.{other}, n) ORDER BY i)"
                )  # fmt: skip
            elif sign:
                brackets = "[]" if types[column] in ("oid[]", "oidvector") else ""
                yield column, f"x.{column}::oid{brackets}::bigint{brackets}"
            else:
                yield column, f"x.{column}"
        for key, sql in {**catalog.computed, **catalog.printed}.items():
            if key in types or " " in key:
                yield key, sql.replace("OLDEST", str(self._oldest))

    def _find_providers(self) -> None:
        query = "SELECT oid, extname::text, extversion, xmin::text::bigint FROM pg_extension"
        extensions = {oid: rest for oid, *rest in self._session.rows(query)}
        for address, one in self._objects.items():
            own = self._rows[address][0][1]
            if found := self._membership(address):
                name, one.version, created = extensions[found[0]]
                one.provider, joined = f"extension {name}", found[1] or own["xmin"]
                one.is_added = _is_later(joined, created)
                one.is_altered = any(
                    _is_later(row["xmin"], created) and _is_later(row["xmin"], joined)
                    for _, row in self._rows[address]
                )
            elif own.get("in_system_schema", address[1] < FIRST_USER_OID):
                one.provider, one.version = BUILT_IN, str(self._session.version)
                one.is_added = address[1] >= FIRST_USER_OID
                one.is_altered = own["is_chosen"] and (address[0] != "pg_class" or one.is_added)

    def _membership(self, address: Address, depth: int = 3) -> tuple[int, int] | None:
        """Return the extension and the transaction that added the object; 0 for a part of a member."""
        edges = self._edges.get(address, ())
        for kind, (_, extension), xmin in edges:
            if kind == "e":
                return extension, xmin
        for kind, parent, _ in edges if depth else ():
            if (
                kind in "ai"
                and parent[0] != "pg_namespace"
                and (found := self._membership(parent, depth - 1))
            ):
                return found[0], 0
        return None

    def _references(self, catalog: Catalog, row: Row) -> Iterator[tuple[str, list[Address]]]:
        for column, _, other in (spec.partition(">") for spec in catalog.columns.split() if ">" in spec):
            oids = row.get(column) or []
            yield column, [(other, oid) for oid in (oids if isinstance(oids, list) else [oids])]

    def _calls(self, address: Address) -> list[Address]:
        kinds = "nx" if address[0] in _WITH_EXPRESSIONS else ""
        return [other for kind, other, _ in self._edges.get(address, ()) if kind in kinds]

    def _names(self) -> dict[Address, tuple[str, str]]:
        needed = {*self._objects, *(other for address in self._objects for other in self._calls(address))}
        for rows in self._rows.values():
            for catalog, row in rows:
                needed.update(one for _, found in self._references(catalog, row) for one in found if one[1])
        named = self._fetch(_NAMES, *map(list, zip(*needed, strict=True)))
        return {
            (row["catalog"], row["id"]): (row["type"], _plain(row["identity"]))
            for row in named
            if row["identity"]  # or it has just been dropped
        }

    def _fill(
        self, address: Address, names: dict[Address, tuple[str, str]], initial: dict[Any, list[str]]
    ) -> None:
        one = self._objects[address]
        for catalog, row in self._rows[address]:
            part = row["part"].encode(errors="backslashreplace").decode()
            keys = [re.split("[>@]", spec)[0] for spec in catalog.columns.split()]
            values: Row = {key: row.get(key) for key in (*keys, *catalog.computed, *catalog.printed)}
            for column, found in self._references(catalog, row):
                named = (names.get(other, ("", "-"))[1].removeprefix("pg_catalog.") for other in found)
                values[column] = ", ".join(named)
            if values.get("contype") == "c":  # in the order in which the expression was parsed
                values["conkey"] = sorted(values["conkey"], key=str)
            for key, value in values.items():
                if value and not (one.provider and key.endswith("owner")):
                    one.values[part, key] = value
                    one.printed.update([(part, key)] if key in catalog.printed else [])
            if catalog.acl:
                has = self._privileges(one, row, row["default_acl"] if row["acl"] is None else row["acl"])
                first: list[str] = initial.get((*address, row["part"])) or row["default_acl"]
                had = self._privileges(one, row, first)
                one.has_acl |= row["acl"] is not None
                one.privileges |= has
                one.regranted |= has ^ had
        # A newer version of an extension may have given its function more arguments.
        calls = {
            names[other][1].partition("(")[0] if self._membership(other) else names[other][1]
            for other in self._calls(address)
            if other in names
        }
        if calls:
            one.values["", CALLS] = sorted(calls)

    def _privileges(self, one: Definition, row: Row, acl: list[str]) -> set[str]:
        """Return an ACL's entries, except those of the cluster's own roles."""
        found, owner = set(), row["acl_owner"]
        has_other_owner = one.provider or one.catalog == "pg_foreign_data_wrapper"
        on = f" on {row['part']}".encode(errors="backslashreplace").decode() if row["part"] else ""
        for item in acl:
            parsed = _ACL_ITEM.fullmatch(item)
            assert parsed, f"{item} is no ACL item"
            grantee, grantor = (re.sub(r'"("?)', r"\1", parsed[n].removeprefix('"')) for n in (1, 3))
            if re.match(OWN, grantee) or (has_other_owner and grantee == owner):
                continue
            by = "" if has_other_owner or grantor in (owner, "postgres") else f" from {grantor}"
            for letter, option in re.findall(r"(\w)(\*?)", parsed[2]):
                if letter != "m" or self._oldest >= 17:
                    privilege = _PRIVILEGES.get(letter, letter) + (" WITH GRANT OPTION" if option else "")
                    found.add(f"{privilege}{on} for {grantee or 'PUBLIC'}{by}")
        return found
