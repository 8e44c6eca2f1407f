"""Kerberos and LDAP logins, and roles that follow groups, with a real KDC and directory server."""

from __future__ import annotations

import json
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from primacy.node.monitor.alerts.ldap_sync import PROBLEM_FILE
from rehearsal.cluster import Cluster
from rehearsal.waiting import wait_for
from tests.lab.conftest import SPEC

from .directory_servers import (
    BASE,
    BIND_PASSWORD,
    NAME,
    READER,
    REALM,
    USER_PASSWORD,
    Slapd,
    group,
    person,
    start_kdc,
)

pytestmark = [pytest.mark.lab, pytest.mark.changes_cluster]

SOON_S = 120.0
ENTRIES = (
    "".join(map(person, ("kim", "lee", "leaver", "app")))
    + group("analysts", "uid=kim")
    + group("team", "uid=lee", "uid=leaver", "cn=staff")  # a cycle
    + group("staff", "cn=team")
)


def inventory(address: str) -> dict[str, object]:
    search = {"ldapurl": f"ldaps://{address}/{BASE}?uid?sub", "ldapbinddn": READER}
    everywhere = {"database": "all", "address": "all"}
    return {
        "postgresql_kerberos_principal": f"postgres/{NAME}@{REALM}",
        "postgresql_ldap_ca_file": "ldap-ca.crt",
        "postgresql_roles": [
            {"name": "app", "password_file": "app"},
            {"name": "analysts"},
            {"name": "report", "attributes": "LOGIN"},
        ],
        "postgresql_ident_maps": [{"map": "jobs", "system_user": f"batch@{REALM}", "role": "report"}],
        "postgresql_hba_entries": [
            everywhere | {"user": "report", "method": "gss", "options": {"map": "jobs"}},
            everywhere | {"user": "+analysts", "method": "gss"},
            everywhere
            | {
                "user": "+primacy_directory",
                "method": "ldap",
                "options": search | {"ldapbindpasswd": BIND_PASSWORD},
            },
        ],
        "postgresql_ldap_sync": {
            "url": f"ldaps://{address}",
            "base_dn": BASE,
            "bind_dn": READER,
            "bind_password_file": "ldap-password",
            "interval_s": 10,
            "groups": [{"dn": f"cn=analysts,{BASE}", "member_of": ["analysts"]}, {"dn": f"cn=staff,{BASE}"}],
        },
    }


def start_servers(cluster: Cluster, place: Path) -> Slapd:
    """Start slapd on a NAT instance, whose security group admits the nodes, and the KDC on the clients'."""
    secrets = Path(cluster.lab.environment()["PRIMACY_SECRETS_DIR"])
    server = Slapd(cluster.lab, cluster.lab.running("nat")[0])
    (secrets / "ldap-ca.crt").write_text(server.start(place, ENTRIES).read_text())
    (secrets / "ldap-password").write_text(BIND_PASSWORD + "\n")
    (secrets / "postgres.keytab").write_bytes(start_kdc(cluster.lab, cluster.app, ("kim", "batch")))
    return server


@pytest.fixture(scope="module")
def slapd(cluster: Cluster, tmp_path_factory: pytest.TempPathFactory) -> Slapd:
    place = tmp_path_factory.mktemp("directory")
    server = start_servers(cluster, place)
    (place / "given.json").write_text(json.dumps(inventory(server.address)))
    cluster.play("site.yml", SPEC, print, place / "log", "-e", f"@{place}/given.json")
    return server


def log_in(cluster: Cluster, way: str, principal: str = "") -> str:
    """Return the session's role, or the error. With a principal, the client has its ticket."""
    ticket = f"export KRB5CCNAME=/root/{principal}; echo {USER_PASSWORD} | kinit {principal} >/dev/null;"
    psql = 'psql "service=writer connect_timeout=30 $0" -XwAtc "select session_user" 2>&1'
    script = (ticket if principal else "") + psql
    return cluster.lab.execute(cluster.app, "sh", "-c", script, way, check=False, timeout_s=60).strip()


def by_name(cluster: Cluster, encryption: str) -> str:
    lines = cluster.lab.execute(cluster.app, "cat", "/etc/postgresql-common/pg_service.conf").splitlines()
    address = lines[lines.index("[writer]") + 1].removeprefix("host=")
    return f"host={NAME} hostaddr={address} gssencmode={encryption} sslmode=verify-full"


def check_logins(cluster: Cluster) -> None:
    encrypted, tls = by_name(cluster, "require"), by_name(cluster, "disable")
    assert log_in(cluster, f"{encrypted} user=kim", "kim") == "kim"
    assert log_in(cluster, f"{tls} user=kim", "kim") == "kim"
    assert log_in(cluster, f"{encrypted} user=report", "batch") == "report"
    assert "GSSAPI authentication failed" in log_in(cluster, f"{encrypted} user=report", "kim")
    assert "GSSAPI authentication failed" in log_in(cluster, f"{encrypted} user=kim", "batch")
    assert log_in(cluster, f"user=lee password={USER_PASSWORD}") == "lee"
    assert "LDAP authentication failed" in log_in(cluster, "user=lee password=wrong")


def can_log_in(cluster: Cluster, role: str) -> str | None:
    return cluster.try_query(cluster.primary(), f"select rolcanlogin from pg_roles where rolname = '{role}'")  # noqa: S608


def problem(cluster: Cluster) -> str:
    return cluster.lab.execute(cluster.primary(), "sh", "-c", 'test ! -e "$0" || cat "$0"', str(PROBLEM_FILE))


def change_team(slapd: Slapd, verb: str, user: str) -> None:
    slapd.change(f"dn: cn=team,{BASE}\nchangetype: modify\n{verb}: member\nmember: uid={user},{BASE}\n")


def test_only_the_right_ticket_or_password_logs_in(cluster, slapd):
    check_logins(cluster)


def test_ldap_passes_pgpool_and_kerberos_does_not(cluster, slapd):
    assert log_in(cluster, f"port=9999 user=lee password={USER_PASSWORD}") == "lee"
    assert "error" in log_in(cluster, "port=9999 user=lee password=wrong")
    assert "error" in log_in(cluster, f"port=9999 user=kim password={USER_PASSWORD}", "kim")


def test_a_leaver_is_disabled_and_a_declared_role_is_not_taken_over(cluster, slapd):
    assert can_log_in(cluster, "leaver") == "t"

    change_team(slapd, "add", "app")
    change_team(slapd, "delete", "leaver")

    wait_for("NOLOGIN", lambda: can_log_in(cluster, "leaver") == "f", SOON_S)
    wait_for("the problem", lambda: "'app' was left out" in problem(cluster), SOON_S)
    assert log_in(cluster, "user=app") == "app"
    change_team(slapd, "delete", "app")
    wait_for("no problem", lambda: not problem(cluster), SOON_S)


def test_a_hung_directory_holds_up_no_switchover_and_changes_no_role(cluster, slapd):
    old, new, since = cluster.primary(), cluster.successor(), time.time()
    slapd.signal("STOP")
    try:
        with ThreadPoolExecutor(4) as pool:
            logins = pool.map(lambda _: log_in(cluster, f"user=lee password={USER_PASSWORD}"), range(12))
            waiting = ("pgrep", "-f", "^postgres: .* lee .* authentication")
            wait_for("a waiting login", lambda: cluster.lab.execute(old, *waiting, check=False), SOON_S)
            cluster.switch_over(new)
            assert "lee" not in list(logins)
        cluster.wait_until_healthy(3)
        assert log_in(cluster, "user=app") == "app"
        assert log_in(cluster, f"{by_name(cluster, 'require')} user=kim", "kim") == "kim"
        wait_for("a failed search", lambda: "no role was changed" in problem(cluster), SOON_S)
        assert can_log_in(cluster, "lee") == "t"
    finally:
        slapd.signal("CONT")
    assert f"event=handed-over to={new}" in cluster.journal(old, since)
    assert "database system is shut down" in cluster.journal(old, since, "primacy-postgresql")


def test_logins_and_the_sync_continue_after_a_failover(cluster, slapd):
    old = cluster.primary()
    cluster.lab.execute(old, "journalctl", "--sync")
    cluster.lab.fault("crash", old)
    try:
        wait_for("a new primary", lambda: log_in(cluster, "user=app") == "app", SOON_S)
        check_logins(cluster)
        change_team(slapd, "add", "leaver")
        wait_for("LOGIN", lambda: can_log_in(cluster, "leaver") == "t", SOON_S)
    finally:
        cluster.lab.fault("start", old)
    cluster.wait_until_healthy(3)


def test_no_journal_has_a_secret(cluster, slapd):
    journals = "".join(
        cluster.lab.execute(node, "journalctl", "--all", "-o", "cat") for node in cluster.nodes()
    )

    assert "@ldapbindpasswd-" in journals, "a failed login logs its line of pg_hba.conf"
    assert [line for line in journals.splitlines() if "bind secret" in line or USER_PASSWORD in line] == []
