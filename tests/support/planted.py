"""Plants marked values in rows, parameters and passwords, and provokes errors that quote them.

It is also a program for a lab host, with a connection string as its argument.
"""

from __future__ import annotations

import contextlib
import sys
from collections.abc import Iterator
from typing import Any

import psycopg

MARKER = "PLANTED"
NUMBER = 4111111111111111
OBJECTS = """
DROP TABLE IF EXISTS cards, bills;
CREATE TABLE cards (holder text PRIMARY KEY, number bigint CONSTRAINT paid CHECK (number < 10), data jsonb);
CREATE TABLE bills (holder text NOT NULL, card text, EXCLUDE (card WITH =));
INSERT INTO cards VALUES ('PLANTED row', 1); INSERT INTO bills VALUES ('PLANTED holder', 'PLANTED card')
"""
FAILING: tuple[tuple[str, tuple[object, ...] | None], ...] = (
    ("INSERT INTO cards VALUES ('PLANTED row', 1)", None),
    (f"INSERT INTO cards VALUES ('first line\nPLANTED\nLOG:  statement: PLANTED', {NUMBER})", None),  # noqa: S608
    ("INSERT INTO cards VALUES (%s, %s)", ("PLANTED parameter\nPLANTED", NUMBER)),
    ("INSERT INTO cards VALUES (%s, %s)", (f"{'PLANTED ' * 20_000}", NUMBER)),
    ("INSERT INTO cards VALUES ('O'PLANTED', 1)", None),
    ('INSERT INTO cards VALUES ("PLANTED", 1)', None),
    ("INSERT INTO cards VALUES ('a', 1, %s)", ('{"PLANTED": PLANTED}',)),
    ("INSERT INTO bills VALUES (NULL, %s)", ("PLANTED null",)),
    ("INSERT INTO bills SELECT * FROM bills", None),
    ("SELECT holder::int FROM cards", None),
    ("SELECT $tag$PLANTED$tag$::date /* PLANTED */ -- PLANTED", None),
    (f"SELECT {NUMBER}::int", None),
    ("DO $$ BEGIN RAISE WARNING '%', (SELECT min(holder) FROM cards); RAISE 'PLANTED'; END $$", None),
    ("SET TimeZone = 'PLANTED'", None),
    ("ALTER ROLE nobody_here PASSWORD 'PLANTED password'", None),
    ("ALTER ROLE nobody_here PASWORD 'PLANTED password'", None),
    ("ALTER ROLE nobody_here PASSWORD PLANTED", None),
    ("CREATE USER MAPPING FOR PUBLIC SERVER nowhere OPTIONS (password 'PLANTED')", None),
    ("CREATE SUBSCRIPTION s CONNECTION 'password=PLANTED PLANTED' PUBLICATION p", None),
)
REFUSED_LOGINS = (
    {"password": "PLANTED password"},
    {"user": "PLANTED", "password": "PLANTED password"},
    {"dbname": "PLANTED"},
    {"options": "-c PLANTED=PLANTED"},
    {"options": "-c TimeZone=PLANTED"},
)
LAST = "INSERT INTO cards (holder, number) VALUES ('PLANTED last', 10)"
LAST_IN_A_FILTERED_LOG = "INSERT INTO cards (holder, number) VALUES (?, ?)"


def leaks(text: str) -> list[str]:
    """Return the lines that have a marked value, or a verifier."""
    marks = (MARKER.lower(), str(NUMBER), "scram-sha-256$")
    return [line[:500] for line in text.splitlines() if any(mark in line.lower() for mark in marks)]


@contextlib.contextmanager
def _session(address: str, **other: Any) -> Iterator[psycopg.Connection[Any]]:
    with psycopg.connect(address, autocommit=True, connect_timeout=20, **other) as session:
        yield session


def provoke(address: str) -> None:
    """Raises AssertionError if something has not failed."""
    with _session(address) as session:
        session.execute(OBJECTS)
        session.execute("UPDATE cards SET data = %s WHERE holder <> 'PLANTED'", ('["PLANTED"]',))
        session.execute("CREATE TEMPORARY TABLE audited (word text DEFAULT 'PLANTED')")

    for statement, parameters in FAILING:
        with contextlib.suppress(psycopg.DatabaseError), _session(address) as session:
            session.execute(statement, parameters)
            raise AssertionError(statement)

    with contextlib.suppress(psycopg.DataError), _session(address) as session:
        with session.cursor().copy("COPY cards (holder, number) FROM STDIN") as rows:
            rows.write_row(("PLANTED copy", "PLANTED number"))
        raise AssertionError("COPY")

    for other in REFUSED_LOGINS:
        with contextlib.suppress(psycopg.DatabaseError), _session(address, **other) as session:
            session.execute("SELECT 1")

    with contextlib.suppress(psycopg.IntegrityError), _session(address) as session:
        session.execute(LAST)


if __name__ == "__main__":
    provoke(sys.argv[1])
