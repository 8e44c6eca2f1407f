"""Make login roles follow the groups of an LDAP directory, if this server is the primary.

Takes the path of its settings (`inventory/directory.py`). Reads the directory completely, then applies all
changes in one transaction. Prints each change. Problems stay in `problem_file`, for the monitor, until a run
has none.
"""

from __future__ import annotations

import json
import multiprocessing
import re
import sys
from collections import Counter
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

import ldap  # type: ignore[import-not-found]  # Debian's python3-ldap
import psycopg
from ldap.controls import SimplePagedResultsControl  # type: ignore[import-not-found]
from ldap.filter import filter_format  # type: ignore[import-not-found]
from psycopg.sql import SQL, Composed, Identifier, Literal

from ..common import session_options

Settings = Mapping[str, Any]
Attributes = dict[str, list[bytes]]  # by name in lower case
Wanted = dict[str, set[str]]  # the memberships of each login role

EVERYONE = "primacy_directory"  # has no privileges; pg_hba.conf names it as +primacy_directory
MARK = "Managed by primacy-ldap-sync"  # the comment on every role that this program created
PAGE_SIZE = 500  # OpenLDAP's default limit; Active Directory's is 1,000
TIMEOUT_S = 20  # for each request
SEARCH_S = 180  # for all requests to one server
ACCOUNT_DISABLED = 0x2  # in userAccountControl
MEMBERS = ("member", "uniquemember")
HIDDEN = "bind_dn cannot read it; allow that, or remove it from its group"
_TIMEOUTS = {"statement_timeout": "60s", "lock_timeout": "10s", "idle_in_transaction_session_timeout": "60s"}
# The next primary repeats what it did not receive.
OPTIONS = session_options.options({**_TIMEOUTS, "synchronous_commit": "local"})
ROLES = """
SELECT rolname, rolcanlogin, shobj_description(oid, 'pg_authid') IS NOT DISTINCT FROM %s FROM pg_roles
"""
GRANTS = """
SELECT pg_get_userbyid(member), pg_get_userbyid(roleid), pg_get_userbyid(grantor) FROM pg_auth_members
"""


class Incomplete(Exception):
    """The directory's answer cannot be trusted to name every member."""


class Directory:
    """A connection to one server, always over verified TLS. Its methods raise LDAPError or Incomplete."""

    def __init__(self, url: str, settings: Settings) -> None:
        self._settings = settings
        self._entries: dict[str, tuple[str, list[str]]] = {}
        self._left_out: dict[str, str] = {}  # the reason, by DN
        self._ldap = connection = ldap.initialize(url)
        connection.timeout = TIMEOUT_S
        connection.set_option(ldap.OPT_REFERRALS, 0)
        connection.set_option(ldap.OPT_NETWORK_TIMEOUT, TIMEOUT_S)
        connection.set_option(ldap.OPT_TIMEOUT, TIMEOUT_S)
        connection.set_option(ldap.OPT_X_TLS_REQUIRE_CERT, ldap.OPT_X_TLS_DEMAND)
        connection.set_option(ldap.OPT_X_TLS_CACERTFILE, settings["ca_file"])
        connection.set_option(ldap.OPT_X_TLS_NEWCTX, 0)
        if url.startswith("ldap:"):
            connection.start_tls_s()
        if settings["bind_dn"]:
            password = Path(settings["password_file"]).read_bytes().rstrip(b"\r\n")
            connection.simple_bind_s(settings["bind_dn"], password)

    def wanted(self) -> tuple[Wanted, list[str]]:
        """Return the roles of the groups' enabled users, and the problems of users that were left out."""
        users, attribute = dict(self._users()), self._settings["name_attribute"].lower()
        if not users:
            raise Incomplete(f"the search in {self._settings['base_dn']} found no user")
        granted: dict[str, set[str]] = {}
        for group, roles in self._settings["groups"].items():
            for dn in self._users_in(group, users):
                granted.setdefault(dn, {EVERYONE}).update(roles)
        names = {
            dn: {value.decode().lower() for value in user.get(attribute, ())} for dn, user in users.items()
        }
        owners = Counter(name for each in names.values() for name in each)
        wanted = {}
        for dn in filter(lambda dn: self._is_enabled(dn, users[dn]), sorted(granted)):
            if not names[dn]:
                raise Incomplete(f"{dn!r} has no readable {attribute}")
            name, *others = names[dn]
            if others or owners[name] > 1:
                self._left_out[dn] = f"its {attribute} is ambiguous"
            else:
                wanted[name] = granted[dn]
        return wanted, [f"{dn!r} was left out: {why}" for dn, why in self._left_out.items()]

    def _is_enabled(self, dn: str, user: Attributes) -> bool:
        if self._settings["active_directory"] and "useraccountcontrol" not in user:
            raise Incomplete(f"{dn!r} has no readable userAccountControl")
        return not int(user.get("useraccountcontrol", [b"0"])[0]) & ACCOUNT_DISABLED

    def _users(self) -> Iterator[tuple[str, Attributes]]:
        attributes = [self._settings["name_attribute"], "userAccountControl"]
        found = self._search(self._settings["base_dn"], self._settings["user_filter"], attributes)
        return ((dn.lower(), user) for dn, user in found)

    def _search(self, base: str, query: str, attributes: list[str]) -> Iterator[tuple[str, Attributes]]:
        page = SimplePagedResultsControl(False, PAGE_SIZE, b"")
        while True:
            request = self._ldap.search_ext(base, ldap.SCOPE_SUBTREE, query, attributes, serverctrls=[page])
            _, entries, _, controls = self._ldap.result3(request, timeout=TIMEOUT_S)
            # A reference has no DN. Every Active Directory domain has some; `_read` fails if one matters.
            yield from ((dn, _lower(found)) for dn, found in entries if dn)
            page.cookie = next((c.cookie for c in controls if c.controlType == page.controlType), b"")
            if not page.cookie:
                return

    def _users_in(self, group: str, users: Mapping[str, Attributes]) -> Iterator[str]:
        """Yield the users in `group` and in the groups nested in it, which may form a cycle."""
        queue, seen = [group], set()
        while queue:
            dn = queue.pop()
            if dn.lower() in seen:
                continue
            seen.add(dn.lower())
            if dn.lower() not in users:
                try:
                    self._entries[dn] = self._entries.get(dn) or self._entry(dn)
                except ldap.NO_SUCH_OBJECT:
                    if dn == group:
                        raise Incomplete(f"the group {group!r} does not exist") from None
                    if self._settings["active_directory"]:  # only OpenLDAP keeps deleted users in groups
                        self._left_out[dn] = HIDDEN
                    continue
                dn, members = self._entries[dn]
                queue += members if dn.lower() not in users else []
            if dn.lower() in users:
                yield dn.lower()

    def _entry(self, dn: str) -> tuple[str, list[str]]:
        """Return the server's spelling of the DN, and the entry's members."""
        is_listed = dn in self._settings["groups"]
        dn, entry = self._read(dn, ["objectClass", "memberUid", "memberURL", *MEMBERS])
        kinds = entry.get("objectclass", ())
        is_group = any(b"group" in kind.lower() for kind in kinds)
        if not is_group and dn.lower() in map(str.lower, self._settings["groups"]):
            raise Incomplete(f"{dn!r} is not a group")
        members = self._members(dn, entry, is_group)
        if not members and self._settings["active_directory"] and (is_group or not kinds):
            members = self._back_links(dn)
            if not members and not kinds:
                self._left_out[dn] = HIDDEN
        elif not members and is_listed and not is_group:  # listed in another spelling than the server's
            self._left_out[dn] = "it is not a group"
        return dn, members

    def _back_links(self, group: str) -> list[str]:
        """Return the domain's entries with `group` in memberOf. A group with hidden members looks empty."""
        domain = re.search(r"(?i)(,dc=[^,]+)+$", group)
        base = domain[0][1:] if domain else self._settings["base_dn"]
        return [dn for dn, _ in self._search(base, filter_format("(memberOf=%s)", [group]), ["objectClass"])]

    def _members(self, dn: str, entry: Attributes, is_group: bool) -> list[str]:
        members = [value for attribute in MEMBERS for value in entry.get(attribute, ())]
        start = 0
        # Active Directory returns a large group in ranges. The last one ends with `*`.
        while start or any(key.startswith("member;range=") for key in entry):
            key = next((key for key in entry if re.fullmatch(rf"member;range={start}-(\d+|\*)", key)), "")
            if not key or not (entry[key] or key.endswith("*")):
                raise Incomplete(f"the members of {dn!r} end at {start}, without a last range")
            members += entry[key]
            if key.endswith("*"):
                break
            start += len(entry[key])
            _, entry = self._read(dn, [f"member;range={start}-*"])
        if not members and {"memberuid", "memberurl"} & entry.keys():
            raise Incomplete(f"{dn!r} does not list its members by DN")
        for attribute in MEMBERS if is_group and not members else ():
            try:  # unlike a search, this tells an empty attribute from a hidden one
                self._ldap.compare_s(dn, attribute, dn.encode())
            except (ldap.NO_SUCH_ATTRIBUTE, ldap.UNDEFINED_TYPE):
                continue
            except ldap.INSUFFICIENT_ACCESS:
                raise Incomplete(f"the members of {dn!r} are not readable") from None
        return [member.decode() for member in members if member]  # groupOfNames needs one, even if empty

    def _read(self, dn: str, attributes: list[str]) -> tuple[str, Attributes]:
        try:
            found = self._ldap.search_s(dn, ldap.SCOPE_BASE, "(objectClass=*)", attributes)
        except ldap.REFERRAL:
            raise Incomplete(f"{dn!r} is on another server") from None
        if not found or not found[0][0]:
            raise Incomplete(f"{dn!r} is not readable")
        return found[0][0], _lower(found[0][1])


def _lower(attributes: Attributes) -> Attributes:
    return {name.lower(): values for name, values in attributes.items()}


def _search_server(url: str, settings: Settings) -> tuple[Wanted, list[str]]:
    try:
        return Directory(url, settings).wanted()
    except ldap.LDAPError as error:
        detail = error.args[0] if error.args and isinstance(error.args[0], dict) else {}
        raise Incomplete(
            f"{detail.get('desc', type(error).__name__)} {detail.get('info', '')}".strip()
        ) from None


def search(settings: Settings) -> tuple[Wanted, list[str]]:
    """Return the answer of the first server that gives a complete one. Raises Incomplete."""
    failures = []
    for url in settings["urls"]:
        try:
            # In a child process: Debian 12's libldap ignores its timeouts during the TLS handshake.
            with multiprocessing.get_context("fork").Pool(1) as child:
                return child.apply_async(_search_server, (url, settings)).get(
                    settings.get("search_s", SEARCH_S)
                )
        except multiprocessing.TimeoutError:
            failures.append(f"{url}: timed out")
        except (Incomplete, OSError, ValueError) as error:
            failures.append(f"{url}: {error}")
    raise Incomplete("; ".join(failures))


def is_usable(name: str) -> bool:
    """False for a name that PostgreSQL would truncate or refuse, or that the cluster reserves."""
    reserved = name.startswith(("pg_", "primacy_")) or name in ("public", "none")
    return 0 < len(name.encode()) <= 63 and name.isprintable() and not reserved


def plan(connection: Any, wanted: Wanted, declared: list[str]) -> tuple[list[Composed], list[str]]:
    """Return the statements that are due, and the problems of users that were left out. Raises Incomplete."""
    rows = connection.execute(ROLES, (MARK,)).fetchall()
    existing = {name for name, _, _ in rows}
    ours = {name: login for name, login, marked in rows if marked and name not in declared}
    grants: dict[str, list[tuple[str, str]]] = {}
    for member, group, grantor in connection.execute(GRANTS):
        grants.setdefault(member, []).append((group, grantor))
    if not wanted and any(ours.values()):
        raise Incomplete("the groups have no enabled user; if that is right, set NOLOGIN on the last roles")
    due = [] if EVERYONE in existing else [SQL("CREATE ROLE {}").format(Identifier(EVERYONE))]
    problems = []
    strays = {name for name, held in grants.items() if EVERYONE in dict(held)}  # may have lost their mark
    for name in sorted({*wanted, *ours, *strays}):
        role, groups, held = Identifier(name), wanted.get(name, set()), grants.get(name, [])
        if name not in ours and (name in existing or name in declared or not is_usable(name)):
            why = "the role is not managed by the sync" if name in existing else "the name cannot be used"
            problems.append(f"{name!r} was left out: {why}")
            continue
        if name not in ours:
            due.append(SQL("CREATE ROLE {} LOGIN").format(role))
            due.append(SQL("COMMENT ON ROLE {} IS {}").format(role, Literal(MARK)))
        elif ours[name] != (name in wanted):
            due.append(SQL("ALTER ROLE {} LOGIN" if name in wanted else "ALTER ROLE {} NOLOGIN").format(role))
        for group in sorted(groups - dict(held).keys()):
            due.append(SQL("GRANT {} TO {}").format(Identifier(group), role))
        for group, grantor in held:
            if group not in groups:
                by = " GRANTED BY {} CASCADE" if connection.info.server_version >= 160000 else ""
                names = (Identifier(group), role, Identifier(grantor))
                due.append(SQL("REVOKE {} FROM {}" + by).format(*names))
    return due, problems


def connect(settings: Settings) -> psycopg.Connection[Any]:
    server = {"host": settings["socket"], "port": settings["port"], "user": "postgres", "dbname": "postgres"}
    named: dict[str, Any] = {"application_name": "primacy-ldap-sync", "client_encoding": "UTF8"}
    return psycopg.connect(**server, **named, options=OPTIONS, connect_timeout=10)


def sync(settings: Settings) -> list[str]:
    """Run once, and return the problems. Raises Incomplete or psycopg.Error."""
    with connect(settings) as connection:
        if connection.execute("SELECT pg_is_in_recovery()").fetchone() != (False,):
            return []
    wanted, problems = search(settings)  # with no session open: the directory may hang
    with connect(settings) as connection:
        due, left_out = plan(connection, wanted, settings["declared"])
        for statement in due:
            connection.execute(statement)
        changes = [statement.as_string(connection) for statement in due]
    for change in changes:
        print(change)
    return problems + left_out


def main() -> int:
    settings = json.loads(Path(sys.argv[1]).read_text())
    problem_file = Path(settings["problem_file"])
    try:
        problems = sync(settings)
    except (Incomplete, psycopg.Error) as error:
        problems = [f"no role was changed: {' '.join(str(error).split())}"]
    for problem in problems:
        print(problem, file=sys.stderr)
    if problems:
        problem_file.write_text("; ".join(problems))
    else:
        problem_file.unlink(missing_ok=True)
    return 1 if problems else 0
