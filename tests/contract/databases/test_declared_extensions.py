"""The declared extensions on a real server: only what differs is changed, through few sessions."""

from __future__ import annotations

import itertools
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import psycopg
import pytest

from primacy_base.hosts.declared_extensions import SESSIONS, Extensions, NotApplied
from primacy_base.inventory import extensions
from tests.contract.databases.test_declared_objects import server

__all__ = ["server"]
pytestmark = pytest.mark.needs("root")

Server = psycopg.Connection[Any]
NUMBERS = itertools.count()


def opened(server: Server) -> Extensions:
    return Extensions({"host": server.info.host, "user": server.info.user})


def settle(server: Server, *declared: dict[str, str], dry: bool = False) -> list[tuple[Any, ...]]:
    found: list[tuple[Any, ...]] = []
    wanted = extensions.normalized(declared, is_sized=True)
    opened(server).settle(wanted, lambda what, values: found.append((what, *values["version"])), dry=dry)
    return found


def new_database(server: Server) -> str:
    name = f"o'shop 100% {next(NUMBERS)}"
    server.execute(f'CREATE DATABASE "{name}"')
    return name


@pytest.fixture
def shop(server: Server) -> str:
    return new_database(server)


def test_a_dry_run_reports_what_one_real_run_then_does(server: Server, shop: str) -> None:
    declared = {"name": "citext", "database": shop, "version": "1.4"}
    expected = [(f"extension citext in {shop}", "absent", "1.4")]

    found = [settle(server, declared, dry=dry) for dry in (True, False, False)]

    assert found == [expected, expected, []]


def test_only_a_declared_version_updates_an_extension(server: Server, shop: str) -> None:
    declared = {"name": "citext", "database": shop}
    settle(server, declared | {"version": "1.4"})

    assert settle(server, declared) == []
    assert [one[1:] for one in settle(server, declared | {"version": "1.5"})] == [("1.4", "1.5")]
    assert [one[1] for one in settle(server, declared | {"version": "latest"})] == ["1.5"]
    assert settle(server, declared | {"version": "latest"}) == []


@pytest.mark.parametrize("dry", [True, False])
@pytest.mark.parametrize(("version", "why"), [("1.4", "no update path"), ("99", "not available")])
def test_a_version_that_cannot_be_reached_is_refused(
    server: Server, shop: str, version: str, why: str, dry: bool
) -> None:
    settle(server, {"name": "citext", "database": shop})

    with pytest.raises(NotApplied, match=why):
        settle(server, {"name": "citext", "database": shop, "version": version}, dry=dry)


@pytest.mark.parametrize(("name", "database"), [("no_package", "postgres"), ("citext", "not_yet")])
def test_only_a_dry_run_expects_a_missing_package_or_database(
    server: Server, name: str, database: str
) -> None:
    declared = {"name": name, "database": database}

    assert settle(server, declared, dry=True) == [(f"extension {name} in {database}", "absent", "present")]
    with pytest.raises(NotApplied, match=database):
        settle(server, declared)


def test_an_extension_is_created_after_the_one_that_it_needs(server: Server, shop: str) -> None:
    found = settle(server, *({"name": name, "database": shop} for name in ("cube", "earthdistance", "cube")))

    assert [what.split()[1] for what, *_ in found] == ["cube", "earthdistance"]


def test_an_extension_waits_for_its_library(server: Server, shop: str) -> None:
    declared = {"name": "pg_stat_statements", "database": shop}

    assert settle(server, declared) == []
    assert opened(server).waiting(extensions.normalized([declared], is_sized=True)) == ["pg_stat_statements"]


def test_an_update_leaves_out_missing_databases_and_a_migration(server: Server) -> None:
    declared = [{"name": "citext", "database": name} for name in ("postgres", "not_yet")]

    before = opened(server).possible(declared)
    server.execute("CREATE SCHEMA primacy_migration_state")
    during = opened(server).possible(declared)
    server.execute("DROP SCHEMA primacy_migration_state")

    assert (before, during) == (declared[:1], [])


def test_an_unchanged_run_opens_one_session_per_database_and_few_at_once(
    server: Server, monkeypatch: pytest.MonkeyPatch
) -> None:
    databases = [new_database(server) for _ in range(2 * SESSIONS)]
    declared = [{"name": name, "database": one} for one in databases for name in ("citext", "pg_trgm")]
    assert len(settle(server, *declared)) == len(declared)
    connect, slots, sessions = psycopg.connect, threading.Semaphore(SESSIONS), []

    @contextmanager
    def counted(**way: Any) -> Iterator[Server]:
        assert slots.acquire(blocking=False)
        sessions.append(way["dbname"])
        with connect(**way) as session:
            yield session
        slots.release()

    monkeypatch.setattr(psycopg, "connect", counted)

    assert settle(server, *declared) == []
    assert sorted(sessions) == sorted(["postgres", *databases])
