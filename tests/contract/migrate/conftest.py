from __future__ import annotations

import contextlib
import shutil
import tempfile
from pathlib import Path

import pytest

from primacy.node.migrate import replication

from .servers import APP, LEDGER, MOVER, Move, Postgres


@pytest.fixture(scope="session")
def root():
    with tempfile.TemporaryDirectory(prefix="migrate-") as folder:
        shutil.chown(folder, "postgres")
        yield Path(folder)


@pytest.fixture
def server(root):
    """Starts servers, and removes them afterwards."""
    with contextlib.ExitStack() as stack:

        def start(version, role, settings="", upstream=None):
            stack.callback((one := Postgres(version, root, role, settings, upstream)).remove)
            return one

        yield start


@pytest.fixture
def move_of(server):
    """Makes a source with the database `shop` and a role without superuser, and an empty target."""
    moves = []

    def make(schema="", old=15, new=17, settings="", database=""):
        source, target = server(old, "source", settings), server(new, "target")
        source.sql(APP + MOVER, database="postgres")
        source.sql(f"CREATE DATABASE shop OWNER app {database}", database="postgres")
        source.sql(replication.helper_sql("mover") if old < 16 else "GRANT pg_create_subscription TO mover")
        source.sql(LEDGER + schema, user="app")
        target.sql(APP, database="postgres")
        moves.append(Move(source, target))
        return moves[-1]

    yield make
    for move in moves:
        move.kill()
