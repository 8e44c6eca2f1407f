"""Validates postgresql_iam_logins, and derives the rules of PostgreSQL and the poolers from it."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from ipaddress import ip_network
from typing import Any

from ..common import quoting
from . import Refused, hba, roles
from .hba import Entry, Rule
from .names import name

KEYS = ("role", "principals", "databases", "networks")
VERIFIER = 'ldapserver=127.0.0.1 ldapport=390 ldapprefix="" ldapsuffix=""'
_ERROR = "IamLoginRefused"
_PRINCIPAL = re.compile(r"arn:aws[a-z-]*:iam::\d{12}:(role|user)/[\w+=,.@/*?-]+", re.ASCII)
_ISSUER = re.compile(r"https://[a-z0-9-]+\.tokens\.sts\.global\.[a-z0-9.-]+")


@dataclass(frozen=True, slots=True)
class Login:
    """One entry of postgresql_iam_logins."""

    role: str
    principals: tuple[str, ...]  # empty: nobody
    databases: tuple[str, ...]  # empty: all
    networks: tuple[str, ...]  # empty: the client networks


def declared(logins: Sequence[Entry] | None) -> list[Login]:
    """Return the entries. Raises Refused."""
    found = [_login(entry) for entry in logins or ()]
    for position, login in enumerate(found):
        if login.role in (other.role for other in found[:position]):
            raise _refused(login.role, "appears twice", "list all its principals in one entry.")
    return found


def check(values: Mapping[str, Any]) -> None:
    """Refuse logins that cannot work with the inventory's other variables."""
    _check_issuers(values.get("postgresql_iam_issuers") or {})
    for login in declared(values.get("postgresql_iam_logins")):
        by_name = {role["name"]: role for role in roles.declared(values.get("postgresql_roles"))}
        hint = f"declare it in postgresql_roles as {{name: {login.role}, attributes: LOGIN}}."
        if login.role not in by_name or not by_name[login.role]["flags"]["LOGIN"]:
            raise _refused(login.role, "is not a declared role that can log in", hint)
        if by_name[login.role]["password_file"] is not None:
            raise _refused(login.role, "has a password_file, whose password would stop working", hint)
        for rule in hba.rules(values.get("postgresql_hba_entries"), ["192.0.2.1"]):
            if rule.kind != "local" and {login.role, quoting.identifier(login.role)} & set(rule.users):
                what = "is also in postgresql_hba_entries, which do not apply to it"
                raise _refused(login.role, what, "remove it there, and use databases and networks here.")


def hba_lines(logins: Sequence[Entry] | None, client_cidrs: Sequence[str]) -> list[str]:
    """Return the lines for pg_hba.conf. They admit each role with a token only."""
    found = []
    for login in declared(logins):
        databases, users = (
            tuple(map(quoting.identifier, login.databases)) or ("all",),
            (quoting.identifier(login.role),),
        )
        for network in (login.networks or client_cidrs) if login.principals else ():
            found.append(Rule("hostssl", databases, users, network, "ldap", VERIFIER))
        found.append(Rule("host", ("all", "replication"), users, "all", "reject"))
    return [str(rule) for rule in found]


def for_poolers(entries: Sequence[Entry] | None, logins: Sequence[Entry] | None) -> list[Entry]:
    """Return postgresql_hba_entries after entries that reject these roles: poolers cannot pass tokens."""
    rejected: list[Entry] = [
        {"database": "all", "user": [quoting.identifier(login.role)], "address": "all", "method": "reject"}
        for login in declared(logins)
    ]
    return [*rejected, *(entries or ())]


def networks(logins: Sequence[Entry] | None) -> list[str]:
    """Return the IPv4 networks that the entries name, for a security group."""
    return hba.networks([{"address": login.networks} for login in declared(logins)])


def principals(logins: Sequence[Entry] | None) -> dict[str, list[str]]:
    """Return the principals by role, for the verifier."""
    return {login.role: list(login.principals) for login in declared(logins) if login.principals}


def _login(entry: Entry) -> Login:
    if not isinstance(entry, Mapping):
        hint = f"write {{role: {entry}, principals: [ARN]}}."
        raise Refused(_ERROR, f"postgresql_iam_logins has '{entry}'.", hint)
    role = str(entry.get("role", ""))
    for key in entry:
        if key not in KEYS:
            raise _refused(role, f"has the unknown key '{key}'", f"write one of {', '.join(KEYS)}.")
    if entry.get("principals") in (None, ""):
        raise _refused(
            role, "has no principals", "list the ARNs of IAM roles or users, or write [] for nobody."
        )
    arns = _listed(role, entry, "principals") if entry["principals"] else []
    databases, cidrs = (_listed(role, entry, key) for key in KEYS[2:])
    for arn in map(str, arns):
        if not _PRINCIPAL.fullmatch(arn):
            hint = "write arn:aws:iam::ACCOUNT:role/PATH/NAME or user/NAME, not the ARN of a session."
            raise _refused(role, f"has the principal '{arn}'", hint)
    return Login(
        _name(role, entry.get("role"), "role"),
        tuple(arns),
        () if "all" in databases else tuple(_name(role, one, "database") for one in databases),
        tuple(_network(role, str(cidr)) for cidr in cidrs),
    )


def _listed(role: str, entry: Entry, key: str) -> list[Any]:
    """Return a list, or one value as a list. An empty one is refused, because it would mean the default."""
    if key not in entry:
        return []
    if entry[key] in (None, "", []):
        raise _refused(role, f"has no {key}", "list at least one.")
    return list(entry[key]) if isinstance(entry[key], list | tuple) else [entry[key]]


def _name(role: str, value: object, what: str) -> str:
    text = name(value, f"{what} in postgresql_iam_logins", _ERROR)
    if text.startswith("/") or not text.isprintable():  # / begins a regular expression, even in quotes
        raise _refused(role, f"has the {what} name {text!r}", "pg_hba.conf cannot express it; rename it.")
    return text


def _network(role: str, text: str) -> str:
    if text == hba.POOLERS:
        hint = "pgpool-II and PgBouncer cannot pass tokens; connect to the writer or reader endpoint."
        raise _refused(role, "has the network 'poolers'", hint)
    try:
        return str(ip_network(text))
    except ValueError:
        raise _refused(role, f"has the network '{text}'", "write a network such as 10.0.0.0/16.") from None


def _check_issuers(issuers: Mapping[Any, Any]) -> None:
    urls = list(issuers.values())
    for account, url in issuers.items():
        if not (re.fullmatch(r"\d{12}", str(account)) and _ISSUER.fullmatch(str(url))) or urls.count(url) > 1:
            hint = (
                'write "ACCOUNT": https://ID.tokens.sts.global.api.aws, with the URL that `aws iam'
                " get-outbound-web-identity-federation-info` prints in that account."
            )
            raise Refused(_ERROR, f"postgresql_iam_issuers has '{account}: {url}'.", hint)


def _refused(role: str, what: str, hint: str) -> Refused:
    return Refused(_ERROR, f"the role '{role}' of postgresql_iam_logins {what}.", hint)
