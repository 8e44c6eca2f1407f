"""A move between two generations, whose gates do nothing here: tests/contract/failover has the agents'."""

from __future__ import annotations

from dataclasses import dataclass, replace

import pytest

from primacy.node.rotation.logins import Logins
from primacy.node.rotation.settings import Role
from tests.support import findings

from .servers import Move, Postgres

pytestmark = [pytest.mark.lab, pytest.mark.slow]

ROLE = Role("app", ("app_a", "app_b"), "", 30)
VERIFIER = "SELECT rolpassword FROM pg_authid WHERE rolname = 'app_b'"


def rotate(server: Postgres, login: str, password: str) -> None:
    with server.connect("postgres", "postgres") as connection:
        logins = Logins(connection, ROLE)
        logins.create()
        logins.set_password(login, password)


@dataclass
class Gate:
    """A rotation sets its password at the last moment before the clients stop."""

    server: Postgres
    is_given: bool = False

    def close(self):
        self.is_given = False
        rotate(self.server, "app_b", f"of the {self.server.role}")

    def give(self):
        self.is_given = True

    def reopen(self):
        return not self.is_given

    def open(self):
        pass


class Generations(Move):
    @property
    def node(self):
        gates = Gate(self.source), Gate(self.target)
        return replace(super().node, generation_gates=lambda: gates)


@pytest.fixture
def move(move_of):
    # The workers of 18.1 ignore the `options` of a subscription.
    servers = move_of(old=17, new="18.1", settings="max_logical_replication_workers = 6")
    servers.source.sql("ALTER ROLE mover SUPERUSER")
    rotate(servers.source, "app_a", "first")
    servers.target.sql("ALTER SYSTEM SET max_logical_replication_workers = 6", database="postgres")
    servers.target.control("restart")
    yield (made := Generations(servers.source, servers.target))
    made.kill()


def test_rotated_passwords_follow_the_clients_and_others_are_still_compared(move):
    move.copy(generation=True)

    rotate(move.source, "app_a", "app_a")
    move.succeed("verify")
    assert move.target.admits("app_a")

    for verb, old, new in (("switch", move.source, move.target), ("back", move.target, move.source)):
        before = old.value(VERIFIER)
        move.succeed(verb)
        assert before != old.value(VERIFIER) == new.value(VERIFIER)

    move.source.sql("ALTER ROLE app PASSWORD 'another'")
    assert move.do("switch")["code"] == "Differs"


def test_anything_that_replication_alone_would_change_arrives_intact_or_is_refused(move):
    for statement in findings.DATABASES:
        move.source.sql(statement, database="postgres")
    for database, script in findings.OBJECTS.items():
        move.source.sql(script, database=database)
    found = move.check(generation=True)
    assert found["error"].keys() == findings.REFUSED
    assert found["warning"].keys() >= findings.WARNED
    move.source.sql(findings.REMEDY, database="stock")

    move.copy(generation=True)
    move.succeed("switch", "back", "switch", "finish")

    for database, (query, answer) in findings.OBSERVED.items():
        assert move.target.value(query, user="app", database=database) in (answer, answer.encode())
