"""PgBouncer's auth_query, on a real server: it tells one role the secrets of those who may log in."""

from __future__ import annotations

from typing import Any

import psycopg
import pytest

from primacy_base.hosts import pgbouncer_auth
from tests.contract.databases.test_declared_objects import server

pytestmark = pytest.mark.needs("root")

__all__ = ["server"]

Server = psycopg.Connection[Any]
ASK = "SELECT name FROM primacy_pgbouncer.scram_secret(%s)"


def prepare(server: Server, **overrides: object) -> dict[str, object]:
    arguments = {"socket": server.info.host, "port": server.info.port, "password": "first", "dry": False}
    return pgbouncer_auth.prepare(**arguments | overrides)


def ask(server: Server, name: str, user: str = pgbouncer_auth.ROLE) -> list[tuple[str]]:
    with psycopg.connect(host=server.info.host, user=user, dbname="postgres") as session:
        return session.execute(ASK, (name,)).fetchall()


def test_a_change_is_reported_only_if_something_differs(server: Server) -> None:
    runs: list[dict[str, object]] = [{"dry": True}, {}, {}, {"password": "second"}, {"password": "second"}]

    assert [prepare(server, **overrides)["changed"] for overrides in runs] == [True, True, False, True, False]


@pytest.mark.parametrize(
    "damage",
    [
        "DROP SCHEMA primacy_pgbouncer CASCADE",
        "ALTER ROLE primacy_pgbouncer NOLOGIN",
        "REVOKE ALL ON SCHEMA primacy_pgbouncer FROM primacy_pgbouncer",
    ],
)
def test_damage_is_repaired(server: Server, damage: str) -> None:
    prepare(server)
    server.execute(damage.encode())

    assert prepare(server)["changed"]
    assert ask(server, "nobody") == []


@pytest.mark.parametrize(
    ("attributes", "is_told"),
    [
        ("LOGIN", True),
        ("REPLICATION", True),
        ("VALID UNTIL '2999-01-01'", True),
        *((each, False) for each in ("NOLOGIN", "SUPERUSER", "VALID UNTIL '2020-01-01'")),
        ("PASSWORD NULL", False),
    ],
)
def test_the_lookup_returns_only_ordinary_roles_that_may_log_in(
    server: Server, attributes: str, is_told: bool
) -> None:
    prepare(server)
    server.execute("SET password_encryption = 'scram-sha-256'; DROP ROLE IF EXISTS \"o'brien\"")
    server.execute(f"""CREATE USER "o'brien" PASSWORD 'x'; ALTER ROLE "o'brien" {attributes}""".encode())

    assert ask(server, "o'brien") == ([("o'brien",)] if is_told else [])
    assert ("o'brien" in str(prepare(server)["userlist"])) == is_told


@pytest.mark.parametrize(
    ("name", "default", "expected"),
    [("default_transaction_isolation", "serializable", "read committed"), ("statement_timeout", "1h", "0")],
)
def test_the_lookup_ignores_defaults_that_would_fail_every_login(
    server: Server, name: str, default: str, expected: str
) -> None:
    prepare(server)
    server.execute(
        f"ALTER ROLE primacy_pgbouncer RESET ALL; ALTER ROLE ALL SET {name} = '{default}'".encode()
    )
    try:
        prepare(server)
        with psycopg.connect(host=server.info.host, user=pgbouncer_auth.ROLE, dbname="postgres") as session:
            assert session.execute("SELECT current_setting(%s)", (name,)).fetchone() == (expected,)
    finally:
        server.execute("ALTER ROLE ALL RESET ALL")


def test_no_other_role_may_call_the_lookup(server: Server) -> None:
    prepare(server)
    server.execute("CREATE USER curious PASSWORD 'x'")

    with pytest.raises(psycopg.errors.InsufficientPrivilege):
        ask(server, "curious", user="curious")


def test_a_server_that_is_down_is_not_reported_as_primary(server: Server) -> None:
    assert prepare(server, port=1)["is_primary"] is False
