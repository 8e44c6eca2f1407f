"""Compares who may log in by the source's pg_hba.conf and by the nodes', and translates the former. Pure.

Both files are tried with every role, every database, and one address of each network that either names.
"""

from __future__ import annotations

import ipaddress
import re
from collections import defaultdict
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

from primacy.node.upgrade.findings import listed
from primacy_base.inventory.hba import POOLERS, TYPES, Rule
from primacy_base.inventory.names import OWN

Json = Mapping[str, Any]
Network = ipaddress.IPv4Network | ipaddress.IPv6Network
Groups = Mapping[str, Collection[str]]  # by login role: itself, and the roles that it is a member of

SCRAM = "scram-sha-256"
SOCKET = "the local socket"
_EVERYWHERE = ("0.0.0.0/0", "::/0")
_FIELD = re.compile(r'(?:"[^"]*"|[^\s"#])+|#.*')
_NAME = re.compile(r'(?:"[^"]*"|[^,])+')
_SWITCHES = ("ldaptls", "include_realm", "delegate_ident_mapping")
_KINDS = {True: ("host", "hostssl", "hostnogssenc"), False: ("host", "hostnossl", "hostnogssenc")}  # by TLS


@dataclass(frozen=True, slots=True)
class Change:
    what: str  # such as "newly admitted"
    roles: tuple[str, ...]
    databases: tuple[str, ...]  # empty: all
    places: tuple[str, ...]  # each network without the smaller ones that a rule names

    def __str__(self) -> str:
        databases = listed(self.databases) or "all databases"
        return f"{self.what}: {listed(self.roles)} to {databases} from {listed(self.places)}"


def of_source(rows: Sequence[Json]) -> list[Rule]:
    """Return the rows of pg_hba_file_rules as rules."""
    return [
        Rule(
            row["type"],
            tuple(row["database"]),
            tuple(row["user_name"]),
            _address(row["address"] or "", row["netmask"]),
            row["auth_method"],
            "\n".join(_as_written(row["auth_method"], row["options"] or ())),
        )
        for row in rows
    ]


def _as_written(method: str, shown: Sequence[str]) -> Iterator[str]:
    """The view omits an option that is off, adds ldapscope, and shows `true`, which the file reads as off."""
    for option in shown:
        name, _, value = option.partition("=")
        if name != "ldapscope":
            yield f"{name}={'1' if name in _SWITCHES else value}"
    if method == "gss" and "include_realm=true" not in shown:
        yield "include_realm=0"


def of_nodes(text: str) -> list[Rule]:
    """Parse the pg_hba.conf that the role renders."""
    rules = []
    for line in text.splitlines():
        fields = [field for field in _FIELD.findall(line) if not field.startswith("#")]
        if not fields or fields[0] not in TYPES:
            continue
        kind, databases, users, *rest = fields
        address = "" if kind == "local" else rest.pop(0)
        mask = rest.pop(0) if re.fullmatch(r"[\d.]+|[\da-f]*:[\da-f:]*", rest[0]) else None
        method, options = rest[0], "\n".join(rest[1:])
        rules.append(Rule(kind, _names(databases), _names(users), _address(address, mask), method, options))
    return rules


def _names(field: str) -> tuple[str, ...]:
    return tuple(name.replace('"', "") for name in _NAME.findall(field))


def _address(address: str, mask: str | None) -> str:
    if mask:
        address = f"{address}/{int(ipaddress.ip_address(mask)).bit_count()}"
    network = _network(address)
    return str(network) if network else address


def _network(address: str) -> Network | None:
    try:
        return ipaddress.ip_network(address, strict=False)
    except ValueError:
        return None


def changes(
    theirs: Sequence[Rule], ours: Sequence[Rule], logins: Groups, databases: Sequence[str]
) -> list[Change]:
    """Return the logins with another outcome on the nodes. Those of Primacy's own roles are left out."""
    groups = {
        role: member_of for role, member_of in logins.items() if role == "postgres" or not _is_own(role)
    }
    rules = [rule for rule in (*theirs, *ours) if any(_has_user(rule, role, groups) for role in groups)]
    namesakes: set[str] = (
        set()
    )  # only these can tell two roles or databases apart by `sameuser` or `samerole`
    if any(name.startswith("same") for rule in rules for name in rule.databases):
        namesakes = {name for member_of in groups.values() for name in member_of} & set(databases)

    def of_role(role: str) -> Hashable:
        return (*(_has_user(rule, role, groups) for rule in rules), frozenset(groups[role]) & namesakes)

    def of_database(name: str) -> Hashable:
        return (*(_has_database(rule, name, "", ()) for rule in rules), name in namesakes and name)

    found: dict[tuple[str, tuple[str, ...], tuple[str, ...]], list[str]] = defaultdict(list)
    alike = (_alike(groups, of_role), _alike(databases, of_database))
    for place in _places(rules):
        sides = [[rule for rule in side if _reaches(rule, place)] for side in (theirs, ours)]
        for what, roles, names in _changes_at(sides, groups, *alike):
            found[what, roles, () if len(names) == len(databases) else names].append(place)
    return [Change(*key, tuple(places)) for key, places in sorted(found.items())]


def replication_changes(theirs: Sequence[Rule], ours: Sequence[Rule], logins: Groups) -> list[Change]:
    """Return the same for physical replication, as by pg_basebackup, which only its own keyword admits."""
    before, after = (
        [replace(rule, databases=("all",)) for rule in side if "replication" in rule.databases]
        for side in (theirs, ours)
    )
    target = ("physical replication",)
    return [replace(change, databases=target) for change in changes(before, after, logins, target)]


def _alike(names: Iterable[str], key: Callable[[str], Hashable]) -> list[list[str]]:
    """Group the names that no rule tells apart: a server may have thousands."""
    found = defaultdict(list)
    for name in names:
        found[key(name)].append(name)
    return list(found.values())


def _changes_at(
    sides: Sequence[Sequence[Rule]], groups: Groups, roles: list[list[str]], databases: list[list[str]]
) -> Iterator[tuple[str, tuple[str, ...], tuple[str, ...]]]:
    found: dict[tuple[str, tuple[str, ...]], list[str]] = defaultdict(list)
    for same_roles in roles:
        by_change: dict[str, list[str]] = defaultdict(list)
        for same_databases in databases:
            before, after = (_methods(side, same_roles[0], same_databases[0], groups) for side in sides)
            if what := _change(before, after):
                by_change[what] += same_databases
        for what, names in by_change.items():
            found[what, tuple(sorted(names))] += same_roles

    for (what, changed_for), changed in found.items():
        yield what, tuple(sorted(changed)), changed_for


def _methods(rules: Sequence[Rule], role: str, database: str, groups: Groups) -> tuple[str, str]:
    """Return how a login is authenticated with TLS, and without; empty where it is refused."""
    own = [r for r in rules if _has_user(r, role, groups) and _has_database(r, database, role, groups[role])]
    with_tls, without = (
        next((_method(rule) for rule in own if rule.kind in (*_KINDS[has_tls], "local")), "")
        for has_tls in (True, False)
    )
    return with_tls, without


def _method(rule: Rule) -> str:
    same = {"reject": "", "md5": SCRAM}  # md5 asks for SCRAM if the password is stored that way
    method = same.get(rule.method, rule.method)
    has_certificate = re.search(r"(?m)^clientcert=", rule.options) and method not in ("", "cert")
    return f"{method} and a certificate" if has_certificate else method


def _change(before: tuple[str, str], after: tuple[str, str]) -> str:
    if before == after:
        return ""
    if not any(before):
        return "newly admitted"
    if not any(after):
        return "no longer admitted"

    parts = []
    if (old := before[0] or before[1]) != (new := after[0] or after[1]):
        parts.append(f"by {new} instead of {old}")
    if bool(before[1]) != bool(after[1]):
        parts.append("also without TLS" if after[1] else "only with TLS")
    return f"admitted {' and '.join(parts) or 'by other rules for TLS'}"


def _places(rules: Sequence[Rule]) -> list[str]:
    """A host name, `samehost` and `samenet` are places of their own, which only `all` also covers."""
    return [
        SOCKET,
        *sorted({rule.address for rule in rules if rule.address not in ("", "all")} | {"0.0.0.0/0"}),
    ]


def _reaches(rule: Rule, place: str) -> bool:
    if rule.kind == "local" or place == SOCKET:
        return rule.kind == "local" and place == SOCKET
    if rule.address in ("all", place):
        return True

    outer, inner = _network(rule.address), _network(place)
    if outer is None or inner is None:
        return rule.address in _EVERYWHERE
    return inner.network_address in outer and inner.prefixlen >= outer.prefixlen


def _has_user(rule: Rule, role: str, groups: Groups) -> bool:
    return any(name[1:] in groups[role] if name[:1] == "+" else _is_named(name, role) for name in rule.users)


def _has_database(rule: Rule, database: str, role: str, member_of: Collection[str]) -> bool:
    is_member = database in member_of
    keywords = {
        "replication": False,
        "sameuser": database == role,
        "samerole": is_member,
        "samegroup": is_member,
    }
    return any(keywords.get(name, _is_named(name, database)) for name in rule.databases)


def _is_named(pattern: str, name: str) -> bool:
    if not pattern.startswith("/"):
        return pattern in ("all", name)
    try:
        return re.search(pattern[1:], name) is not None
    except re.error:
        return False


def _is_own(role: str) -> bool:
    return role in OWN or role.startswith("primacy_")


def entries(theirs: Sequence[Rule], *, has_poolers: bool) -> list[dict[str, Any]]:
    """Return the postgresql_hba_entries that admit over TCP whom the source does, and nobody else.

    A node's socket and its replication are the cluster's own. `trust` becomes a login with a password.
    """
    found: list[dict[str, Any]] = []
    for rule in theirs:
        databases = [name for name in rule.databases if name != "replication"]
        users = [name for name in rule.users if not _is_own(name)]
        if rule.kind == "local" or not databases or not users:
            continue

        entry: dict[str, Any] = {
            "type": rule.kind,
            "database": databases,
            "user": users,
            "address": rule.address,
        }
        if rule.method not in (SCRAM, "md5", "trust"):
            entry["method"] = rule.method
        if rule.options:
            entry["options"] = dict(option.partition("=")[::2] for option in rule.options.split("\n"))
        found.append(entry)

    everybody = {"database": "all", "user": "all"}
    poolers = [everybody | {"address": POOLERS}] if has_poolers else []
    return [*poolers, *found, {"type": "host", **everybody, "address": "all", "method": "reject"}]
