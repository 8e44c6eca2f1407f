"""Roles and databases as people name them, made on a real server; a second run changes nothing."""

from __future__ import annotations

import importlib.util
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import psycopg
import pytest

from primacy_base.inventory import databases, roles
from tests.contract.postgres_nodes import USER, newest_bin_dir
from tests.support.postgres_versions import major_version

pytestmark = pytest.mark.needs("root")

MODULE = Path(__file__).parents[3] / "plugins/module_utils/declared_objects.py"
VERSION = major_version(newest_bin_dir())
NAMES = ("100%", "50% off", "o'brien", 'the "best"', r"back\slash", "%s", "Grüße", "Upper", "a-b.c")


@pytest.fixture(scope="module")
def module() -> Any:
    spec = importlib.util.spec_from_file_location("declared_objects", MODULE)
    assert spec is not None
    assert spec.loader is not None
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


@pytest.fixture(scope="module")
def server() -> Iterator[psycopg.Connection[Any]]:
    become = ("setpriv", f"--reuid={USER}", f"--regid={USER}", "--init-groups")
    with tempfile.TemporaryDirectory(prefix="pg-declared-") as name:
        place, bin_dir = Path(name), newest_bin_dir()
        subprocess.run(("chown", USER, name), check=True)
        subprocess.run(("chmod", "755", name), check=True)
        quick = ("-A", "trust", "-U", USER, "--no-sync", "--locale=C.UTF-8", "-E", "UTF8")
        subprocess.run(
            (*become, bin_dir / "initdb", "-D", place / "data", *quick),
            check=True,
            cwd="/",
            capture_output=True,
        )
        control = (*become, bin_dir / "pg_ctl", "-D", place / "data", "-s", "-w", "-t", "300")
        own = f"-c listen_addresses='' -c unix_socket_directories={place} -c fsync=off"
        subprocess.run((*control, "-l", place / "log", "-o", own, "start"), check=True, cwd="/")
        try:
            with psycopg.connect(host=name, user=USER, dbname="postgres", autocommit=True) as connection:
                yield connection
        finally:
            subprocess.run((*control, "-m", "immediate", "stop"), check=True, cwd="/")


def settle(module: Any, server: psycopg.Connection[Any], dry: bool = False, **declared: Any) -> list[str]:
    objects = module.Objects(server, dry)
    declared = {
        "roles": roles.declared(declared.get("roles")),
        "databases": databases.declared(declared.get("databases"), VERSION),
        "passwords": declared.get("passwords", {}),
        "iam_roles": declared.get("iam_roles", []),
    }
    failed = module.settle(objects, declared)
    assert failed is None, failed
    changed: list[str] = objects.changed
    return changed


def one(server: psycopg.Connection[Any], query: str, *values: object) -> Any:
    row = server.execute(query, values).fetchone()
    return row[0] if row else None


@pytest.mark.parametrize("name", NAMES)
def test_every_name_works_and_a_second_run_changes_nothing(
    module: Any, server: psycopg.Connection[Any], name: str
) -> None:
    declared: dict[str, Any] = {
        "roles": [
            {"name": f"{name} group"},
            {"name": name, "password_file": "x", "attributes": "createdb", "member_of": [f"{name} group"]},
        ],
        "passwords": {name: "se'cr%t"},
        "databases": [{"name": name, "owner": name}],
    }

    assert settle(module, server, dry=True, **declared) == [
        f"role {name} group",
        f"role {name}",
        f"database {name}",
    ]
    assert set(settle(module, server, **declared)) == {
        f"role {name} group",
        f"role {name}",
        f"database {name}",
    }

    assert settle(module, server, **declared) == []
    assert one(server, "SELECT pg_has_role(%s, %s, 'member')", name, f"{name} group")
    assert one(server, "SELECT pg_get_userbyid(datdba) FROM pg_database WHERE datname = %s", name) == name
    assert settle(module, server, **declared | {"passwords": {name: "another"}}) == [f"role {name}"]


@pytest.mark.guard
def test_privileges_that_are_no_longer_declared_are_revoked(
    module: Any, server: psycopg.Connection[Any]
) -> None:
    every = "REPLICATION, createrole; connection limit 7 valid until '2040-01-01'".replace(";", ",")
    settle(module, server, roles=[{"name": "g"}, {"name": "h"}])
    settle(module, server, roles=[{"name": "r", "attributes": every, "member_of": ["g"]}])
    columns = "rolreplication, rolcreaterole, rolconnlimit, rolvaliduntil::date"
    query = f"SELECT ({columns})::text FROM pg_roles WHERE rolname = 'r'"  # noqa: S608
    assert one(server, query) == "(t,t,7,2040-01-01)"

    settle(module, server, roles=[{"name": "r", "member_of": "h"}])

    assert one(server, query) == "(f,f,7,2040-01-01)"  # limits may have been set by SQL
    assert one(server, "SELECT pg_has_role('r', 'h', 'member') AND NOT pg_has_role('r', 'g', 'member')")


def test_a_role_that_comes_in_without_a_password_may_log_in(
    module: Any, server: psycopg.Connection[Any]
) -> None:
    settle(module, server, roles=[{"name": "by_certificate", "attributes": ["LOGIN"]}, {"name": "group"}])

    query = "SELECT rolcanlogin FROM pg_roles WHERE rolname = %s"
    assert (one(server, query, "by_certificate"), one(server, query, "group")) == (True, False)


def test_an_object_that_cannot_be_created_is_named(module: Any, server: psycopg.Connection[Any]) -> None:
    declared = {
        "roles": [],
        "passwords": {},
        "databases": databases.declared([{"name": "50%", "owner": "nobody%"}], 17),
    }

    what, why = module.settle(module.Objects(server, False), declared)

    assert what == "database '50%'"
    assert "nobody%" in str(why)


def test_a_locale_that_a_stopped_node_may_lack_is_refused_for_a_new_database(
    module: Any, server: psycopg.Connection[Any]
) -> None:
    german = [{"name": "german", "owner": USER, "lc_collate": "de_DE.UTF-8"}]
    declared = {"roles": [], "passwords": {}, "databases": databases.declared(german, VERSION)}

    what, why = module.settle(module.Objects(server, False, ["db3"]), declared)

    assert what == "database 'german'"
    assert "db3" in str(why)
    assert one(server, "SELECT count(*) FROM pg_database WHERE datname = 'german'") == 0


@pytest.mark.skipif(VERSION < 15, reason="a database has no provider before")
@pytest.mark.usefixtures("built_with_icu")
def test_a_database_sorts_as_its_language_does(module: Any, server: psycopg.Connection[Any]) -> None:
    settle(
        module,
        server,
        roles=[{"name": "sorter"}],
        databases=[{"name": "icu", "owner": "sorter", "locale_provider": "icu", "locale": "de-DE"}],
    )

    with psycopg.connect(host=server.info.host, user=USER, dbname="icu") as connection:
        rows = connection.execute(
            "SELECT w FROM unnest(array['Zebra', 'Ähre', 'apfel']) w ORDER BY w"
        ).fetchall()
    assert [row[0] for row in rows] == ["Ähre", "apfel", "Zebra"]

    objects = module.Objects(server, False)
    objects.database(
        databases.declared([{"name": "icu", "owner": "sorter", "lc_collate": "de_DE.UTF-8"}], VERSION)[0]
    )
    assert objects.changed == []
    assert len(objects.warnings) == 1


def has_password(server: psycopg.Connection[Any], role: str) -> Any:
    return one(server, "SELECT rolpassword IS NOT NULL FROM pg_authid WHERE rolname = %s", role)


@pytest.mark.guard
def test_a_password_set_by_hand_is_reported_and_removed_only_on_request(
    module: Any, server: psycopg.Connection[Any]
) -> None:
    server.execute("CREATE ROLE by_hand LOGIN PASSWORD 'mine'; CREATE ROLE undeclared LOGIN PASSWORD 'mine'")
    objects, role = module.Objects(server, False), {"name": "by_hand", "attributes": "LOGIN"}

    objects.other_passwords(roles.declared([role]), [])

    assert ([warning.partition(":")[0] for warning in objects.warnings], objects.changed) == (
        ["UndeclaredPassword"],
        [],
    )
    role["attributes"] = "login password null"
    runs = [settle(module, server, dry, roles=[role]) for dry in (True, False, False)]
    assert runs == [["role by_hand"], ["role by_hand"], []]
    assert (has_password(server, "by_hand"), has_password(server, "undeclared")) == (False, True)


@pytest.mark.guard
@pytest.mark.parametrize("later", [{"attributes": "LOGIN"}, None, {"password_file": "x"}], ids=str)
def test_a_former_iam_login_keeps_no_password_of_its_own(
    module: Any, server: psycopg.Connection[Any], later: dict[str, str] | None
) -> None:
    server.execute("DROP ROLE IF EXISTS orders; CREATE ROLE orders; COMMENT ON ROLE orders IS 'The shop'")
    as_iam: Any = {"roles": [{"name": "orders", "attributes": "LOGIN"}], "iam_roles": ["orders"]}
    assert [settle(module, server, **as_iam) for _ in range(2)] == [["role orders"], []]
    server.execute("SET ROLE orders; ALTER ROLE orders PASSWORD 'mine'; RESET ROLE")
    passwords = {"orders": "declared"} if later and "password_file" in later else {}

    settle(module, server, roles=[{"name": "orders"} | later] if later else [], passwords=passwords)

    stored = one(server, "SELECT rolpassword FROM pg_authid WHERE rolname = 'orders'")
    assert module.is_password("declared", stored) if passwords else stored is None
    assert one(server, "SELECT shobj_description('orders'::regrole, 'pg_authid')") == "The shop"


def test_names_and_comments_in_another_encoding_neither_stop_a_run_nor_change(
    module: Any, server: psycopg.Connection[Any]
) -> None:
    """Shared catalogs keep text in the encoding of the database in which it was typed."""
    server.execute("CREATE DATABASE latin TEMPLATE template0 ENCODING LATIN1 LOCALE 'C'")
    with psycopg.connect(host=server.info.host, user=USER, dbname="latin") as latin:
        latin.execute(
            "CREATE ROLE müller; CREATE ROLE sales; COMMENT ON ROLE sales IS 'Café''s 100% $$ zähl'"
        )
    comment = "SELECT shobj_description(%s::regrole, 'pg_authid')::bytea"
    before, declared = one(server, comment, "sales"), [{"name": "sales", "attributes": "LOGIN"}]

    runs = [settle(module, server, roles=declared, iam_roles=iam) for iam in (["sales"], ["sales"], [], [])]

    assert ["role sales" in changed for changed in runs] == [True, False, True, False]
    assert one(server, comment, "sales") == before
