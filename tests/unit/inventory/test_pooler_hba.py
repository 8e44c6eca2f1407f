"""A pooler's rules admit nobody whom pg_hba.conf would refuse, even where it cannot evaluate an entry."""

from __future__ import annotations

from ipaddress import ip_address, ip_network
from typing import Any

import pytest

from primacy_base.inventory import hba, pooler_hba

POOLERS = ["10.0.11.10"]
CLIENT, OFFICE = "10.0.13.10", "10.99.0.7"
BOTH = pytest.mark.parametrize("pooler", ["pgpool", "pgbouncer"])


def entry(**given: Any) -> dict[str, Any]:
    return {"database": "all", "user": "billing", "address": "10.0.13.0/24", **given}


def admits(pooler: str, entries: list[dict[str, Any]], **login: Any) -> bool:
    """Evaluates the lines as both poolers do: first match wins, and any other syntax is an error here."""
    user, database = login.get("user", "billing"), login.get("database", "app")
    readers = ["app", "billing"] if pooler == "pgbouncer" else []
    for line in pooler_hba.lines(entries, pooler, ["10.0.0.0/16"], login.get("poolers", POOLERS), readers):
        kind, databases, users, network, method = line.split("  ")
        assert (kind, method) in {("hostssl", "reject"), ("hostssl", pooler_hba.METHOD[pooler])}
        own = {"sameuser"} if user == database else set()
        if (
            ip_address(login.get("source", CLIENT)) in ip_network(network)
            and {"all", f'"{database}"', *own} & set(databases.split(","))
            and {"all", f'"{user}"'} & set(users.split(","))
        ):
            return method != "reject"
    return False


@BOTH
def test_a_role_of_one_network_is_refused_from_another(pooler: str) -> None:
    entries = [entry(address=["10.99.0.1 255.255.0.0", "poolers"]), entry(address="all", method="reject")]

    assert admits(pooler, entries, source=OFFICE)
    assert not admits(pooler, entries)
    assert admits(pooler, entries, user="app")
    assert not admits(pooler, entries, user="app", source=OFFICE)
    assert hba.lines(entries, None, POOLERS)[1].split()[3] == "10.0.11.10/32"


@BOTH
@pytest.mark.parametrize(
    "given",
    [
        *({"method": method} for method in ("cert", "ldap", "gss", "ident", "pam", "radius", "oauth")),
        {"options": {"clientcert": "verify-full"}},
        {"method": "reject", "type": "hostnogssenc"},
        *({"method": "reject", "address": name} for name in ("samenet", "samehost", ".example.com")),
    ],
    ids=str,
)
def test_an_entry_that_a_pooler_cannot_check_refuses_only_its_own_roles(
    pooler: str, given: dict[str, Any]
) -> None:
    assert not admits(pooler, [entry(**given)])
    assert admits(pooler, [entry(**given)], user="app")
    assert bool(pooler_hba.warnings([entry(**given)])) == ("type" not in given)


@BOTH
@pytest.mark.parametrize(
    "given", [{"type": "hostnossl"}, {"type": "hostgssenc"}, {"database": "replication"}]
)
def test_entries_for_other_kinds_of_connection_do_not_apply(pooler: str, given: dict[str, Any]) -> None:
    assert admits(pooler, [entry(method="reject", **given)])


@BOTH
@pytest.mark.parametrize("user", ["+staff", "@names", "/^bill", '"/^b ill"'])
def test_postgresql_keeps_the_poolers_from_roles_that_only_it_can_recognize(pooler: str, user: str) -> None:
    rejects, allows = [entry(user=user, method="reject")], [entry(user=user, address="10.99.0.0/16")]

    assert pooler_hba.delegated(rejects, POOLERS) == [f"hostssl  all  {user}  10.0.11.10/32  reject"]
    assert admits(pooler, rejects, user="app")
    assert not admits(pooler, rejects, user="app", poolers=[]), "PostgreSQL does not know this pooler"
    assert pooler_hba.delegated(allows, POOLERS) == []
    assert not admits(pooler, allows, source=OFFICE)


@pytest.mark.parametrize("given", [{"method": "trust"}, {"method": "ldap"}, {"database": "replication"}])
def test_pgpool_does_not_pass_on_what_only_its_own_address_may_do(given: dict[str, Any]) -> None:
    assert not admits("pgpool", [entry(address="10.0.11.0/24", **given)])
    assert admits("pgpool", [entry(address="10.0.12.0/24", **given)])


@pytest.mark.parametrize("database", ["billing", "sameuser"])
def test_a_reader_name_is_judged_as_its_database(database: str) -> None:
    entries = [entry(database="billing_reader"), entry(database=database, method="reject")]

    assert not admits("pgbouncer", entries, database="billing_reader")
    assert admits("pgbouncer", entries, database="app_reader")


@BOTH
@pytest.mark.parametrize("user", ["postgres", "rewinder", "primacy_pgbouncer", "primacy_pool_watch"])
def test_the_clusters_own_roles_are_refused(pooler: str, user: str) -> None:
    assert not admits(pooler, [entry(user="all")], user=user)


def test_pgpool_does_not_extend_trust_to_clients_whom_an_earlier_entry_asks_for_a_password() -> None:
    """pgpool verifies no password itself, and PostgreSQL trusts its address."""
    entries = [entry(), entry(user="all", address="10.0.0.0/16", method="trust")]

    assert not admits("pgpool", entries)
    assert admits("pgpool", entries, user="app")
    assert admits("pgpool", entries, source="10.0.12.10")
    assert admits("pgbouncer", entries)
    assert admits("pgpool", [entry(address=["10.0.13.0/24", "poolers"]), entries[1]])


def ldap(**given: Any) -> dict[str, Any]:
    return entry(**{"method": "ldap", "options": {"ldapserver": "directory"}, **given})


@pytest.mark.parametrize("address", ["10.0.0.0/16", ["10.0.13.0/24", "poolers"]], ids=str)
def test_ldap_passes_through_pgpool_from_the_entrys_networks_alone(address: Any) -> None:
    entries = [ldap(address=address), entry(address="all")]

    assert admits("pgpool", entries)
    assert not admits("pgpool", entries, source=OFFICE), "there, it must give the role's own password"
    assert not admits("pgbouncer", entries)
    assert bool(pooler_hba.warnings(entries, "pgpool")) == ("poolers" not in address)


def test_ldap_is_refused_if_postgresql_would_check_pgpool_by_another_method() -> None:
    everybody = ldap(user="all", address="all")

    assert not admits("pgpool", [ldap(address="10.0.0.0/16")], poolers=[*POOLERS, "172.16.0.1"])
    assert not admits("pgpool", [ldap(address="all", options={"clientcert": "verify-full"})])
    for earlier in (entry(address="poolers"), entry()):
        assert not admits("pgpool", [earlier, everybody])
        assert admits("pgpool", [earlier, everybody], user="app")
    assert admits("pgpool", [entry(address="10.0.0.0/16"), everybody])


def test_a_group_keeps_ldap_through_pgpool_if_its_entry_covers_every_client() -> None:
    entries = [entry(user="app"), ldap(user="+staff", address="10.0.0.0/16")]

    assert pooler_hba.delegated(entries, POOLERS, ["10.0.0.0/16"]) == []
    assert pooler_hba.delegated(entries, POOLERS, ["10.0.0.0/8"]) != []
    assert admits("pgpool", entries)
    assert admits("pgpool", entries, user="app")
