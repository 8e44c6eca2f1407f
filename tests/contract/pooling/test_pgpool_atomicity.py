"""Through pgpool-II, a failed read aborts its transaction however it is sent, unless the role is split."""

from __future__ import annotations

import os
import socket
import struct
from collections.abc import Iterator
from contextlib import suppress
from typing import Any

import psycopg
import pytest

from .pgpool_server import PRIMARY, STANDBY, Servers, primary_and_standby

pytestmark = pytest.mark.lab

FAILS, WRITES = "SELECT 1 / (id - 1) FROM items", "INSERT INTO notes VALUES (1)"
WHERE = "SELECT host(inet_server_addr())"


def message(kind: bytes, body: bytes = b"") -> bytes:
    return kind + struct.pack("!i", len(body) + 4) + body


def simple(text: str) -> bytes:
    return message(b"Q", text.encode() + b"\0")


def extended(*texts: str) -> bytes:
    """Parse, Bind and Execute for each statement, and then one Sync."""
    run = message(b"B", bytes(8)) + message(b"E", bytes(5))
    return b"".join(message(b"P", b"\0" + text.encode() + bytes(3)) + run for text in texts) + message(b"S")


# Each is one transaction. The client waits for ReadyForQuery after each part.
WAYS = {
    "simple": [*map(simple, ("BEGIN", FAILS, WRITES, "COMMIT"))],
    "simple, COMMIT in one query": [*map(simple, ("BEGIN", FAILS, f"{WRITES}; COMMIT"))],
    "simple, BEGIN in one query": [*map(simple, ("BEGIN; SELECT 1", FAILS, WRITES, "COMMIT"))],
    "simple, one query": [simple(f"{FAILS}; {WRITES}")],
    "extended": [*map(extended, ("BEGIN", FAILS, WRITES, "COMMIT"))],
    "extended, after a simple BEGIN": [simple("BEGIN"), *map(extended, (FAILS, WRITES, "COMMIT"))],
    "extended, one Sync": [extended("BEGIN", FAILS, WRITES, "COMMIT")],
    "implicit": [extended(FAILS, WRITES)],
    "implicit, write first": [extended(WRITES, FAILS)],
}


@pytest.fixture(scope="module")
def servers() -> Iterator[Servers]:
    with primary_and_standby() as made:
        yield made


def send(port: int, user: str, parts: list[bytes]) -> None:
    with connect(port, user) as session, socket.socket(fileno=os.dup(session.fileno())) as wire:
        wire.settimeout(5)
        with wire.makefile("rb") as answers, suppress(TimeoutError, struct.error):  # pgpool may hang or end
            for part in parts:
                wire.sendall(part)
                kind = b""
                while kind != b"Z":
                    kind, length = struct.unpack("!ci", answers.read(5))
                    answers.read(length - 4)


def connect(port: int, user: str) -> psycopg.Connection[Any]:
    return psycopg.connect(host=PRIMARY, port=port, user=user, dbname="postgres", autocommit=True)


def committed(servers: Servers, port: int, user: str, fails: bool = True) -> set[str]:
    """Return the ways in which the write was committed."""
    found = set()
    with servers.direct() as direct:
        for way, parts in WAYS.items():
            send(port, user, [part if fails else part.replace(b"id - 1", b"id + 1") for part in parts])
            if direct.execute("DELETE FROM notes").rowcount:
                found.add(way)
    return found


def reads(port: int, user: str, count: int = 1) -> list[str]:
    with connect(port, user) as session:
        return [session.execute(WHERE, prepare=False).fetchall()[0][0] for _ in range(count)]


@pytest.mark.parametrize(
    "inventory",
    [
        {},
        {"pgpool_readers": [{"host": STANDBY, "weight": 3}, {"host": STANDBY}]},  # as in front of RDS
        {"pgpool_split_roles": ["reports"]},
        {"pgpool_split_roles": ["reports"], "pgpool_writer_weight": 1},
        {"pgpool_settings": {"user_redirect_preference_list": "other:primary"}},
        {"pgpool_settings": {"user_redirect_preference_list": "reports:standby,unfinished"}},
        {"pgpool_settings": {"database_redirect_preference_list": "other:standby"}},
    ],
    ids=str,
)
def test_no_write_commits_after_a_failed_read(servers: Servers, inventory: dict[str, object]) -> None:
    with servers.pgpool(**inventory) as port:
        assert committed(servers, port, "app") == set()
        assert committed(servers, port, "app", fails=False) == set(WAYS)


def test_read_splitting_loses_atomicity_even_without_begin(servers: Servers) -> None:
    """This is why no setting of pgpool can keep single reads on a standby safely."""
    with servers.pgpool(pgpool_split_roles=["all"]) as port:
        assert reads(port, "app") == [STANDBY]
        assert committed(servers, port, "app") >= {"extended", "implicit"}


def test_exactly_the_split_roles_and_their_login_roles_read_from_the_standby(servers: Servers) -> None:
    rotated = [{"name": "reports", "password_file": "reports", "rotate_days": 30}]
    with servers.pgpool(pgpool_split_roles=["reports", "r.1$"], postgresql_roles=rotated) as port:
        users = ("app", "reports", "reports_a", "r.1$", "rx1$")
        assert [user for user in users if reads(port, user) == [STANDBY]] == ["reports", "reports_a", "r.1$"]


def test_the_writer_keeps_its_share_of_a_split_roles_reads(servers: Servers) -> None:
    weights = {"pgpool_writer_weight": 1, "pgpool_readers": [{"host": STANDBY, "weight": 3}]}
    with servers.pgpool(pgpool_split_roles=["reports"], **weights) as port:
        assert 150 < reads(port, "reports", 1000).count(PRIMARY) < 350


def test_a_redirect_in_pgpool_settings_still_reaches_the_standby(servers: Servers) -> None:
    with servers.pgpool(pgpool_settings={"user_redirect_preference_list": "reports:standby"}) as port:
        assert reads(port, "reports") + reads(port, "app") == [STANDBY, PRIMARY]
