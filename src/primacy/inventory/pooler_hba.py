"""Derives the poolers' address rules from the entries of pg_hba.conf.

A pooled login passes two checks: the pooler's of the client's address, and PostgreSQL's of the pooler's.
Together they admit nobody whom pg_hba.conf would refuse. Poolers understand only plain names, networks and
passwords, and skip any other line, even one that rejects. So whatever they cannot evaluate fails closed.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from ipaddress import IPv4Network, IPv6Network, ip_address, ip_network
from itertools import groupby

from . import hba
from .hba import Entry, Rule
from .names import OWN

Network = IPv4Network | IPv6Network

EVERYWHERE = (ip_network("0.0.0.0/0"), ip_network("::/0"))
METHOD = {"pgpool": "password", "pgbouncer": "scram-sha-256"}
_OWN_ROLES = (*OWN, "primacy_pgbouncer", "primacy_pool_watch")
_OWN_DATABASES = ("primacy_auth", "primacy_auth_reader")  # PgBouncer's names for `postgres`
_OVER_TLS = ("host", "hostssl", "hostnogssenc")  # poolers accept nothing else
_ADMITS = ("scram-sha-256", "md5", "password", "trust")  # a client that knows the role's password
_ASKS_ELSEWHERE = ("ldap", "pam", "radius")  # for a password in plain text, which only pgpool has
_SKIPS_THE_PASSWORD = ("trust", "ident", *_ASKS_ELSEWHERE)  # the role's own; and pgpool can pass it
_ANY_POOLER = ("192.0.2.1",)  # matched only by the addresses `all` and `poolers`


def lines(
    entries: Sequence[Entry] | None,
    pooler: str,
    client_cidrs: Sequence[str],
    poolers: Sequence[str] = (),
    reader_databases: Sequence[str] = (),
) -> list[str]:
    """Return the rules for `pooler`. Raises Refused.

    `poolers` are the addresses for which pg_hba.conf has the lines of `delegated`; empty for a pooler that is
    not part of the cluster. PgBouncer knows each of `reader_databases` also as NAME_reader.
    """
    every = ("all",)
    found = [Rule("hostssl", every, _OWN_ROLES, "all", "reject")]
    declared = _over_tls(entries, poolers)
    if pooler == "pgbouncer":
        found.append(Rule("hostssl", _OWN_DATABASES, every, "all", "reject"))
    else:
        found += _replication(entries, poolers)
        declared = _for_pgpool(declared, poolers)
    found += declared
    # PostgreSQL judges a client on the pooler's own host by that host's address.
    for address in (*client_cidrs, *poolers, "127.0.0.1", "::1"):
        found.append(Rule("hostssl", every, every, address, "password"))
    return [
        str(replace(each, method=METHOD[pooler] if _admits(rule) else "reject"))
        for rule in found
        for plain in _plain(rule, delegates=bool(poolers))
        for each in _with_readers(plain, reader_databases)
    ]


def delegated(
    entries: Sequence[Entry] | None, poolers: Sequence[str], client_cidrs: Sequence[str] = ("all",)
) -> list[str]:
    """Return lines for pg_hba.conf that keep the poolers from roles which only PostgreSQL can recognize.

    An entry such as `ldap` needs none if it applies to the poolers and to all their clients alike.
    """
    declared = _over_tls(entries, poolers)
    clients = [*client_cidrs, *(rule.address for rule in declared if rule.method != "reject")]
    found = (
        Rule("hostssl", tuple(_databases(rule)), rule.users, f"{pooler}/32", "reject")
        for group in _groups(declared)
        if not (_is_forwarded(group, poolers) and _covers(group, clients))
        for rule in group
        if not _has_plain_names(rule) and (not _admits(rule) or _trusts(rule, poolers))
        for pooler in poolers
    )
    return [str(rule) for rule in dict.fromkeys(found)]


def warnings(entries: Sequence[Entry] | None, pooler: str = "") -> list[str]:
    """Return a warning for each entry that a pooler applies more strictly than PostgreSQL."""
    found = []
    groups = _groups(_over_tls(entries, _ANY_POOLER)) if pooler == "pgpool" else []
    forwarded = [rule for group in groups if _is_forwarded(group, _ANY_POOLER) for rule in group]
    for rule in _over_tls(entries, ()):
        hint = "connect them directly, or list roles and networks, with scram-sha-256"
        if rule not in forwarded and pooler == "pgpool" and rule.method in _ASKS_ELSEWHERE:
            what, hint = f"passes on {rule.method} only if the entry covers it", "add the address `poolers`"
        elif rule not in forwarded and ((not _admits(rule) and rule.method != "reject") or _trusts(rule, ())):
            what = f"cannot check the method {rule.method}{' with options' if rule.options else ''}"
        elif not _has_plain_names(rule) or not _networks(rule.address):
            what = "understands only plain names and networks"
        else:
            continue
        found.append(
            f"HbaEntryNotPooled: postgresql_hba_entries has database '{','.join(rule.databases)}' user"
            f" '{','.join(rule.users)}' address '{rule.address}'. A pooler {what}, so it may refuse these"
            f" roles. HINT: {hint}."
        )
    return found


def _over_tls(entries: Sequence[Entry] | None, poolers: Sequence[str]) -> list[Rule]:
    return [rule for rule in hba.rules(entries, poolers) if rule.kind in _OVER_TLS and _databases(rule)]


def _databases(rule: Rule) -> list[str]:
    return [name for name in rule.databases if name != "replication"]


def _admits(rule: Rule) -> bool:
    return rule.method in _ADMITS and not rule.options  # such as clientcert


def _is_plain(name: str) -> bool:
    """False for a group, a file, a regular expression (even in quotes), and samerole."""
    return not name.startswith(("+", "@", "/", '"/')) and name not in ("samerole", "samegroup")


def _has_plain_names(rule: Rule) -> bool:
    return all(map(_is_plain, rule.databases + rule.users))


def _networks(address: str) -> tuple[Network, ...]:
    """Return the networks that an address stands for; none for a host name, samehost and samenet."""
    if address == "all":
        return EVERYWHERE
    try:
        return (ip_network(address.replace(" ", "/"), strict=False),)
    except ValueError:
        return ()


def _may_match(rule: Rule, poolers: Sequence[str]) -> bool:
    """True if PostgreSQL may apply the rule to a pooler's connections."""
    return not _networks(rule.address) or any(
        any(ip_address(pooler) in network for pooler in poolers) if poolers else not network.is_loopback
        for network in _networks(rule.address)
    )


def _trusts(rule: Rule, poolers: Sequence[str]) -> bool:
    return rule.method == "trust" and any(_outside(rule, poolers))


def _outside(rule: Rule, poolers: Sequence[str]) -> Iterator[Rule]:
    """Reject the rule's roles from all other networks, if pgpool would extend the rule to its clients."""
    if not _may_match(rule, poolers):
        return
    networks = _networks(rule.address)
    for whole in EVERYWHERE:
        inside = [network for network in networks if network.version == whole.version]
        for rest in whole.address_exclude(inside[0]) if inside else [whole]:  # type: ignore[arg-type]
            yield replace(rule, address=str(rest), method="reject")


def _groups(declared: Sequence[Rule]) -> list[list[Rule]]:
    """Group neighbouring rules that differ only in their address, as those of one entry do."""
    return [list(group) for _, group in groupby(declared, lambda rule: replace(rule, address=""))]


def _covers(group: Sequence[Rule], addresses: Iterable[str]) -> bool:
    own = [network for rule in group for network in _networks(rule.address)]
    return all(
        any(network[0] in each and network[-1] in each for each in own)
        for address in addresses
        for network in _networks(address)
    )


def _is_forwarded(group: Sequence[Rule], poolers: Sequence[str]) -> bool:
    """True if pgpool can pass on the password, and PostgreSQL checks it as it would the client's."""
    rule = group[0]
    asks = rule.method in _ASKS_ELSEWHERE and "clientcert" not in rule.options
    return asks and bool(poolers) and _covers(group, poolers)


def _for_pgpool(declared: Sequence[Rule], poolers: Sequence[str]) -> list[Rule]:
    """Return the rules, less the clients whom PostgreSQL would check by another method than pgpool."""
    first: list[Rule] = []
    found: list[Rule] = []
    groups = _groups(declared)
    for at, group in enumerate(groups):
        rule, earlier = group[0], [each for each in groups[:at] if each[0].method != "reject"]
        matched = [pooler for pooler in poolers if any(_may_match(each, [pooler]) for each in group)]
        if rule.method in _SKIPS_THE_PASSWORD and any(_may_match(each, poolers) for each in group):
            for other in earlier if rule.method == "trust" or _has_plain_names(rule) else ():
                if other[0].method != "trust" and not (matched and _covers(other, matched)):
                    first += [_rejecting_both(each, rule) for each in other]
        if _is_forwarded(group, poolers):
            for other in earlier if _has_plain_names(rule) else ():
                if any(_may_match(each, poolers) for each in other):
                    apart = [each for each in group if not _covers(other, [each.address])]
                    found += [_rejecting_both(each, other[0]) for each in apart]
            found += [replace(each, method="password", options="") for each in group]
            found.append(replace(rule, address="all", method="reject"))
            continue
        if rule.method in _SKIPS_THE_PASSWORD:
            first += [outside for each in group for outside in _outside(each, poolers)]
        found += group
    return first + found


def _rejecting_both(rule: Rule, other: Rule) -> Rule:
    """Return a rule that rejects, from the first one's address, the logins that both name."""
    databases, users = _both(rule.databases, other.databases), _both(rule.users, other.users)
    return replace(rule, databases=databases, users=users, method="reject")


def _both(names: tuple[str, ...], others: tuple[str, ...]) -> tuple[str, ...]:
    """Return the names that match both lists, or more if a list has keywords or groups."""
    for one, other in ((names, others), (others, names)):
        if {"all", "sameuser"} & set(one) or not all(map(_is_plain, one)):
            return other if all(map(_is_plain, other)) else ("all",)
    return tuple(name for name in names if _quoted(name) in map(_quoted, others))


def _replication(entries: Sequence[Entry] | None, poolers: Sequence[str]) -> Iterator[Rule]:
    """Keep roles to the networks they may replicate from: pgpool takes replication for an ordinary login."""
    restricting: list[Rule] = []
    for rule in hba.rules(entries, poolers):
        if rule.kind not in _OVER_TLS or "replication" not in rule.databases:
            continue
        users = rule.users if _has_plain_names(rule) else ("all",)
        if rule.method != "reject" and _may_match(rule, poolers):
            yield from _outside(replace(rule, databases=("all",), users=users), poolers)
            for earlier in restricting:
                both = users if "all" in earlier.users else earlier.users
                yield replace(earlier, databases=("all",), users=both, method="reject")
        if not _admits(rule):
            restricting.append(replace(rule, users=users))


def _plain(rule: Rule, delegates: bool) -> Iterator[Rule]:
    """Yield the rule in terms that poolers understand: one that admits is narrowed, any other widened."""
    widens = not _admits(rule)

    def quoted(names: Sequence[str], keywords: Sequence[str]) -> tuple[str, ...]:
        if widens and not delegates and not all(map(_is_plain, names)):
            return ("all",)
        return tuple(name if name in keywords else _quoted(name) for name in names if _is_plain(name))

    databases, users = quoted(_databases(rule), ("all", "sameuser")), quoted(rule.users, ("all",))
    if databases and users:
        for network in _networks(rule.address) or (EVERYWHERE if widens else ()):
            yield Rule("hostssl", databases, users, str(network), rule.method)


def _quoted(name: str) -> str:
    """Quote a name, because PgBouncer has keywords where PostgreSQL has none."""
    return name if name.startswith('"') else '"' + name.replace('"', "") + '"'


def _with_readers(rule: Rule, reader_databases: Sequence[str]) -> Iterator[Rule]:
    """Yield the rule so that NAME_reader is judged as the database NAME."""
    aliases = {_quoted(name): _quoted(f"{name}_reader") for name in reader_databases}
    names = [name for name in rule.databases if name not in aliases.values()]
    if names:
        yield replace(rule, databases=(*names, *(aliases[name] for name in names if name in aliases)))
    if "sameuser" in names:
        for name, alias in aliases.items():
            if name in rule.users or "all" in rule.users:
                yield replace(rule, databases=(alias,), users=(name,))
