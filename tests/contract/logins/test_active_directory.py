"""The guide's settings for Active Directory, with Samba's domain controller and the role's configuration."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import psycopg
import pytest
import yaml

from primacy_base.inventory import directory, directory_files
from tests.contract.logins.samba_domain import BASE, PASSWORD, Domain, account, entry, running_domain
from tests.contract.logins.test_ldap_sync import LIBRARIES
from tests.contract.postgres_nodes import USER, newest_bin_dir
from tests.contract.role_files import render
from tests.support.certificates import Authority
from tests.support.postgres_versions import major_version
from tests.unit.roles.programs import ROLES, copy_program

pytestmark = [pytest.mark.lab, pytest.mark.slow, pytest.mark.usefixtures("built_with_ldap")]

PEOPLE = f"OU=People,{BASE}"
GROUPS = f"OU=Groups,{BASE}"
KIM = rf"CN=Lee\, Kim (Sales),{PEOPLE}"
SAM = f"CN=Sam,{PEOPLE}"
OZGE = f"CN=Özge Weiß,{PEOPLE}"
BATCH = f"CN=Batch,{PEOPLE}"
ANALYSTS = f"CN=Analysts,{GROUPS}"
SUPPORT = f"CN=Support,{GROUPS}"
TEAM = f"CN=Team,{GROUPS}"
ENTRIES = (
    entry(PEOPLE, "organizationalUnit"),
    entry(GROUPS, "organizationalUnit"),
    account(f"CN=reader,CN=Users,{BASE}", "reader"),
    account(
        f"CN=cluster,CN=Users,{BASE}",
        "cluster",
        "servicePrincipalName: postgres/db.example.com",
        "msDS-SupportedEncryptionTypes: 24",
    ),
    account(KIM, "Kim.Lee"),
    account(SAM, "SAM"),
    account(OZGE, "Özge"),
    account(BATCH, "Batch"),
    *(entry(group, "group") for group in (ANALYSTS, SUPPORT, TEAM)),
)
DISABLED = 514  # in userAccountControl
IN_2012 = 130_000_000_000_000_000  # in 100 ns since 1601
# Access control entries, by what they hide from authenticated users.
DENIALS = {
    "members": "(OD;;RP;bf9679c0-0de6-11d0-a285-00aa003049e2;;AU)",
    "attributes": "(D;;RP;;;AU)",
    "children": "(D;;LC;;;AU)",
}
LOGINS = """
SELECT rolname, array(
    SELECT name FROM unnest('{analysts,support}'::text[]) name WHERE pg_has_role(rolname, name, 'member'))
FROM pg_roles WHERE rolcanlogin AND rolname NOT IN ('postgres', 'report')
"""
USUAL = {"kim.lee": ["analysts"], "sam": ["support"]}


def example(heading: str) -> dict[str, Any]:
    """Return the inventory variables below a heading of the guide."""
    guide = (ROLES.parent / "docs/how-to/directory-logins.md").read_text()
    text = re.findall(rf"(?s)\n## {heading}\n.*?```yaml(.*?)```", guide)[0]
    return dict(yaml.safe_load(text.replace("{{ vault_ldap_password }}", PASSWORD)))


def inventory() -> dict[str, Any]:
    """Return the guide's example for Active Directory, with the user name map of that for Kerberos."""
    values = example("Kerberos") | example("Active Directory")
    values["postgresql_hba_entries"] += example("Kerberos")["postgresql_hba_entries"][1:]
    return values


def install(domain: Domain, version: int) -> Path:
    """Check the inventory, write the files that the role would, and return the path of postgresql.conf."""
    values = inventory()
    place = domain.place
    principal = values["postgresql_kerberos_principal"]
    domain.tool("domain", "exportkeytab", place / "postgres.keytab", f"--principal={principal}")
    (place / "password").write_text(PASSWORD + "\n")
    directory.check(values)
    assert directory_files.problems(str(place), principal, "ca.crt", "password") == []

    done = render(place, [version], **values, postgresql_archive_command="", postgresql_restore_command="")
    assert done.returncode == 0, done.stdout[-3000:]
    etc = place / str(version)
    files = directory.bind_files(values["postgresql_hba_entries"])
    files["pg_hba.conf"] = directory.adapted_hba((etc / "pg_hba.conf").read_text(), principal)
    files["agent.conf"] = f"listen_addresses = '127.0.0.2'\nunix_socket_directories = '{place}/data'\n"
    for name, text in files.items():
        (etc / name).write_text(text)

    Authority(place / "tls").certificate("db.example.com", "127.0.0.2", file="server")
    for name in ("postgres.keytab", "tls/ca.crt", "tls/server.crt", "tls/server.key"):
        domain.run("install", "-Dm640", "-g", USER, place / name, f"/etc/primacy/{name}")
    ldaprc = (ROLES / "postgresql/files/ldaprc").read_text()
    domain.write("/var/lib/postgresql/ldaprc", f"{ldaprc}TLS_CACERT {place}/ca.crt\n")
    copy_program("ldap_sync", place / "sync.py")
    return etc / "postgresql.conf"


def start_postgres(domain: Domain) -> None:
    programs = newest_bin_dir()
    data = domain.place / "data"
    options = f"-F -c config_file={install(domain, major_version(programs))} -c data_directory={data}"
    become = ("setpriv", f"--reuid={USER}", f"--regid={USER}", "--init-groups", "--reset-env")
    domain.run("install", "-d", "-o", USER, data)
    domain.run(*become, programs / "initdb", "-N", "--locale=C.UTF-8", data)
    done = domain.attempt(
        *become, programs / "pg_ctl", "-wD", data, "-l", data / "log", "-o", options, "start"
    )
    assert done.returncode == 0, (data / "log").read_text()
    with connect(domain) as session:
        session.execute("CREATE ROLE analysts; CREATE ROLE support; CREATE ROLE report LOGIN")
        session.execute("CREATE DATABASE app")


def connect(domain: Domain) -> psycopg.Connection:
    return psycopg.connect(host=str(domain.place / "data"), port=5432, user=USER, autocommit=True)


def logins(domain: Domain) -> dict[str, list[str]]:
    with connect(domain) as session:
        return dict(session.execute(LOGINS).fetchall())


def sync(domain: Domain, **changes: object) -> str:
    """Run the sync once, with these changes to postgresql_ldap_sync, and return its problems."""
    values = inventory()
    place = domain.place
    given = values["postgresql_ldap_sync"] | changes
    settings = directory.sync_settings(given, [], values["postgresql_active_directory"])
    settings |= {"socket": f"{place}/data", "port": 5432, "ca_file": f"{place}/ca.crt"}
    settings |= {"password_file": f"{place}/password", "problem_file": f"{place}/problem"}
    (place / "sync.json").write_text(json.dumps(settings))
    python = ("env", f"PYTHONPATH={LIBRARIES}", "LDAPNOINIT=1", "python3")
    done = domain.attempt(*python, place / "sync.py", place / "sync.json")
    assert bool(done.stderr) == bool(done.returncode)
    return done.stderr


def kinit(domain: Domain, name: str) -> str:
    """Get a ticket, and return the error if there is none."""
    return domain.attempt("kinit", "-c/run/ticket", name, stdin=PASSWORD).stderr


def log_in(domain: Domain, role: str, options: str = "") -> str:
    """Return the session's role, or psql's error."""
    psql = ("env", "KRB5CCNAME=/run/ticket", f"PGPASSWORD={PASSWORD}", newest_bin_dir() / "psql", "-XAtw")
    done = domain.attempt(*psql, "-U", role, f"host=db.example.com dbname=app {options}", "-c", "SELECT user")
    return (done.stdout or done.stderr).strip()


def hide(domain: Domain, dn: str, what: str) -> None:
    domain.tool("dsacl", "set", f"--objectdn={dn}", f"--sddl={DENIALS[what]}")


@contextmanager
def changed(domain: Domain, dn: str, attribute: str, value: object) -> Iterator[None]:
    before = domain.read(dn, attribute)
    domain.replace(dn, attribute, value)
    try:
        yield
    finally:
        domain.replace(dn, attribute, before)


@pytest.fixture(scope="module")
def servers() -> Iterator[Domain]:
    with running_domain() as domain:
        domain.add(*ENTRIES)
        start_postgres(domain)
        yield domain


@pytest.fixture
def domain(servers: Domain) -> Domain:
    """Has the USUAL roles, and no ticket. Kim is an analyst through a nested group."""
    servers.replace(ANALYSTS, "member", TEAM)
    servers.replace(TEAM, "member", KIM)
    servers.replace(SUPPORT, "member", SAM)
    servers.run("rm", "-f", "/run/ticket")
    assert sync(servers) == ""
    assert logins(servers) == USUAL
    return servers


@pytest.mark.parametrize("options", ["gssencmode=require", "gssencmode=disable sslmode=require"])
def test_a_ticket_in_any_case_opens_its_own_role_and_no_other(domain, options):
    for name in ("Kim.Lee", "kim.lee", "KIM.LEE@EXAMPLE.COM"):
        assert kinit(domain, name) == ""
        assert log_in(domain, "kim.lee", options) == "kim.lee"
    assert "GSSAPI authentication failed" in log_in(domain, "report", options)

    assert kinit(domain, "BATCH") == ""
    assert log_in(domain, "report", options) == "report"
    assert "GSSAPI authentication failed" in log_in(domain, "kim.lee", options)


def test_the_role_and_letters_beyond_ascii_must_be_typed_in_lower_case(domain):
    domain.replace(TEAM, "member", OZGE)
    assert sync(domain) == ""

    assert "FATAL" in log_in(domain, "SAM")
    assert kinit(domain, "Özge") == ""
    assert "GSSAPI authentication failed" in log_in(domain, "özge")
    assert kinit(domain, "özge") == ""
    assert log_in(domain, "özge") == "özge"


def test_only_the_domain_password_logs_in_although_the_search_returns_references(domain):
    assert "\nref: " in domain.ldap("ldapsearch", "-b", BASE, "(sAMAccountName=sam)")

    assert log_in(domain, "sam") == "sam"
    assert "LDAP authentication failed" in log_in(domain, "sam", "password=wrong")
    assert PASSWORD not in (domain.place / "data/log").read_text()


def test_a_disabled_accounts_ticket_works_only_until_the_next_sync(domain):
    assert kinit(domain, "kim.lee") == ""
    assert log_in(domain, "kim.lee") == "kim.lee"

    with changed(domain, KIM, "userAccountControl", DISABLED):
        assert log_in(domain, "kim.lee") == "kim.lee"
        assert sync(domain) == ""
        assert logins(domain) == {"sam": ["support"]}
        assert "FATAL" in log_in(domain, "kim.lee")

    assert sync(domain) == ""
    assert log_in(domain, "kim.lee") == "kim.lee"


def test_an_expired_account_keeps_its_role_but_the_domain_refuses_it(domain):
    with changed(domain, SAM, "accountExpires", IN_2012):
        assert sync(domain) == ""

        assert logins(domain) == USUAL
        assert "revoked" in kinit(domain, "sam")
        assert "LDAP authentication failed" in log_in(domain, "sam")


def test_cycles_empty_groups_and_members_that_are_no_users_do_no_harm(domain):
    contact = f"CN=Supplier,{PEOPLE}"
    computer = f"CN=Laptop,{PEOPLE}"
    of_another_forest = "<SID=S-1-5-21-1-2-3-1104>"
    domain.add(entry(contact, "contact"), entry(computer, "computer", "sAMAccountName: laptop$"))
    domain.replace(TEAM, "member", KIM, ANALYSTS, contact, computer, of_another_forest)
    domain.replace(SUPPORT, "member")

    assert sync(domain) == ""
    assert logins(domain) == {"kim.lee": ["analysts"]}


def test_a_primary_group_gives_no_role(domain):
    domain.replace(TEAM, "member", KIM, f"CN=Domain Users,CN=Users,{BASE}")
    assert sync(domain) == ""
    assert logins(domain) == USUAL

    domain.replace(TEAM, "member", KIM)
    with changed(domain, SAM, "primaryGroupID", domain.read(SUPPORT, "primaryGroupToken")):
        assert sync(domain) == ""
        assert logins(domain) == {"kim.lee": ["analysts"]}


@pytest.mark.parametrize(
    "changes",
    [
        {"url": "ldap://dc1.example.com"},
        {"url": "ldaps://dc1.example.com:3269"},
        {"bind_dn": r"EXAMPLE\reader"},
        {"base_dn": "ou=people, dc=example, dc=com"},
    ],
    ids=["StartTLS", "global catalog", "logon name", "groups outside the base"],
)
def test_the_sync_takes_other_usual_settings(domain, changes):
    domain.replace(SUPPORT, "member", KIM)

    assert sync(domain, **changes) == ""
    assert logins(domain) == {"kim.lee": ["analysts", "support"]}


def test_a_listed_unit_is_reported_in_any_spelling(domain):
    for unit in (GROUPS, "ou=groups, dc=example, dc=com"):
        assert "is not a group" in sync(domain, groups=[{"dn": SUPPORT}, {"dn": unit}])


@pytest.mark.parametrize("hidden", ["members", "attributes"])
def test_the_users_of_a_hidden_group_keep_their_roles(domain, hidden):
    group = rf"CN=Hidden\, really ({hidden}),{GROUPS}"
    domain.add(entry(group, "group", f"member: {TEAM}"))
    domain.replace(ANALYSTS, "member", group)
    hide(domain, group, hidden)

    assert sync(domain, base_dn=PEOPLE) == ""
    assert logins(domain) == USUAL


@pytest.mark.parametrize("hidden", ["attributes", "children"])
def test_a_hidden_user_is_reported_and_a_leaver_is_still_disabled(domain, hidden):
    unit = f"OU={hidden},{BASE}"
    user = f"CN=Hidden,{unit}"
    domain.add(entry(unit, "organizationalUnit"), account(user, hidden))
    domain.replace(SUPPORT, "member", user)
    hide(domain, unit if hidden == "children" else user, hidden)

    assert f"{user!r} was left out: bind_dn cannot read it" in sync(domain)
    assert logins(domain) == {"kim.lee": ["analysts"]}


# Samba imposes no range, so this asks for short ones, and for short pages. The answers are Samba's own.
IN_PARTS = """
import json, re, sys
from primacy_base.hosts import ldap_sync
ldap_sync.PAGE_SIZE = 2
class Ranged(ldap_sync.Directory):
    def _read(self, dn, attributes):
        def shorter(found):
            start = int(found[1] or 0)
            return f"member;range={start}-{start + 1}"
        return super()._read(dn, [re.sub("^member(?:;range=(.+)-.)?$", shorter, name) for name in attributes])
    def _back_links(self, group):
        return []
settings = json.load(open(sys.argv[1]))
print(*sorted(Ranged(settings["urls"][0], settings).wanted()[0]))
"""


def test_pages_and_ranges_are_read_to_their_end(domain):
    names = [f"user{number}" for number in range(5)]
    domain.add(*(account(f"CN={name},{PEOPLE}", name) for name in names))
    python = ("env", f"PYTHONPATH={LIBRARIES}:{ROLES.parent / 'src'}", "python3", "-Bc", IN_PARTS)

    for members in (names[:4], names):
        domain.replace(TEAM, "member", *(f"CN={name},{PEOPLE}" for name in members))

        assert domain.run(*python, domain.place / "sync.json").split() == ["sam", *members]
