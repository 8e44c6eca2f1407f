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

    written = []
    for rule in found:
        method = METHOD[pooler] if _admits(rule) else "reject"
        for plain in _plain(rule, delegates=bool(poolers)):
            written += [str(replace(each, method=method)) for each in _with_readers(plain, reader_databases)]
    return written


def delegated(
    entries: Sequence[Entry] | None, poolers: Sequence[str], client_cidrs: Sequence[str] = ("all",)
) -> list[str]:
    """Return lines for pg_hba.conf that keep the poolers from roles which only PostgreSQL can recognize.

    An entry such as `ldap` needs none if it applies to the poolers and to all their clients alike.
    """
    declared = _over_tls(entries, poolers)
    clients = [*client_cidrs, *(rule.address for rule in declared if rule.method != "reject")]

    found = []
    for group in _groups(declared):
        if _is_forwarded(group, poolers) and _covers(group, clients):
            continue
        for rule in group:
            if _has_plain_names(rule):
                continue
            if not _admits(rule) or _trusts(rule, poolers):
                databases = tuple(_databases(rule))
                found += [Rule("hostssl", databases, rule.users, f"{one}/32", "reject") for one in poolers]
    return [str(rule) for rule in dict.fromkeys(found)]


def warnings(entries: Sequence[Entry] | None, pooler: str = "") -> list[str]:
    """Return a warning for each entry that a pooler applies more strictly than PostgreSQL."""
    found = []
    groups = _groups(_over_tls(entries, _ANY_POOLER)) if pooler == "pgpool" else []
    forwarded = [rule for group in groups if _is_forwarded(group, _ANY_POOLER) for rule in group]

    for rule in _over_tls(entries, ()):
        is_forwarded = rule in forwarded
        has_unknown_method = not _admits(rule) and rule.method != "reject"
        hint = "connect them directly, or list roles and networks, with scram-sha-256"
        if not is_forwarded and pooler == "pgpool" and rule.method in _ASKS_ELSEWHERE:
            what = f"passes on {rule.method} only if the entry covers it"
            hint = "add the address `poolers`"
        elif not is_forwarded and (has_unknown_method or _trusts(rule, ())):
            options = " with options" if rule.options else ""
            what = f"cannot check the method {rule.method}{options}"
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
    networks = _networks(rule.address)
    if not networks:
        return True
    if not poolers:
        return any(not network.is_loopback for network in networks)
    return any(ip_address(pooler) in network for network in networks for pooler in poolers)


def _trusts(rule: Rule, poolers: Sequence[str]) -> bool:
    return rule.method == "trust" and any(_outside(rule, poolers))


def _outside(rule: Rule, poolers: Sequence[str]) -> Iterator[Rule]:
    """Reject the rule's roles from all other networks, if pgpool would extend the rule to its clients."""
    if not _may_match(rule, poolers):
        return

    networks = _networks(rule.address)
    for whole in EVERYWHERE:
        inside = [network for network in networks if network.version == whole.version]
        outside = whole.address_exclude(inside[0]) if inside else [whole]  # type: ignore[arg-type]
        for rest in outside:
            yield replace(rule, address=str(rest), method="reject")


def _groups(declared: Sequence[Rule]) -> list[list[Rule]]:
    """Group neighbouring rules that differ only in their address, as those of one entry do."""
    return [list(group) for _, group in groupby(declared, lambda rule: replace(rule, address=""))]


def _covers(group: Sequence[Rule], addresses: Iterable[str]) -> bool:
    own = [network for rule in group for network in _networks(rule.address)]

    def is_covered(network: Network) -> bool:
        return any(network[0] in each and network[-1] in each for each in own)

    return all(is_covered(network) for address in addresses for network in _networks(address))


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
        rule = group[0]
        earlier = [each for each in groups[:at] if each[0].method != "reject"]
        if rule.method in _SKIPS_THE_PASSWORD:
            first += _overtaken(group, earlier, poolers)

        if _is_forwarded(group, poolers):
            found += _shadowed(group, earlier, poolers)
            found += [replace(each, method="password", options="") for each in group]
            found.append(replace(rule, address="all", method="reject"))
            continue

        if rule.method in _SKIPS_THE_PASSWORD:
            for each in group:
                first += _outside(each, poolers)
        found += group
    return first + found


def _overtaken(group: list[Rule], earlier: list[list[Rule]], poolers: Sequence[str]) -> Iterator[Rule]:
    """Reject the clients of earlier entries, if PostgreSQL would apply this one to their pooler instead."""
    rule = group[0]
    if not _any_may_match(group, poolers):
        return
    if rule.method != "trust" and not _has_plain_names(rule):
        return

    matched = [pooler for pooler in poolers if _any_may_match(group, [pooler])]
    for other in earlier:
        applies_first = bool(matched) and _covers(other, matched)
        if other[0].method != "trust" and not applies_first:
            yield from (_rejecting_both(each, rule) for each in other)


def _shadowed(group: list[Rule], earlier: list[list[Rule]], poolers: Sequence[str]) -> Iterator[Rule]:
    """Reject this entry's clients, if PostgreSQL would apply an earlier one to their pooler instead."""
    if not _has_plain_names(group[0]):
        return

    for other in earlier:
        if _any_may_match(other, poolers):
            apart = [each for each in group if not _covers(other, [each.address])]
            yield from (_rejecting_both(each, other[0]) for each in apart)


def _any_may_match(group: Sequence[Rule], poolers: Sequence[str]) -> bool:
    return any(_may_match(rule, poolers) for rule in group)


def _rejecting_both(rule: Rule, other: Rule) -> Rule:
    """Return a rule that rejects, from the first one's address, the logins that both name."""
    databases = _both(rule.databases, other.databases)
    users = _both(rule.users, other.users)
    return replace(rule, databases=databases, users=users, method="reject")


def _both(names: tuple[str, ...], others: tuple[str, ...]) -> tuple[str, ...]:
    """Return the names that match both lists, or more if a list has keywords or groups."""
    for one, other in ((names, others), (others, names)):
        has_keyword = {"all", "sameuser"} & set(one)
        if has_keyword or not all(map(_is_plain, one)):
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

    databases = quoted(_databases(rule), ("all", "sameuser"))
    users = quoted(rule.users, ("all",))
    if not databases or not users:
        return

    networks = _networks(rule.address)
    if not networks and widens:
        networks = EVERYWHERE
    for network in networks:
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
