"""The search for unlogged tables that have rows, on a real primary (N10)."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import psycopg
import pytest

from failover_agent.core.failover.unlogged_loss import UnloggedRows
from tests.contract.postgres_nodes import USER, Node, empty_nodes

pytestmark = [pytest.mark.lab, pytest.mark.guard]

SHOP = "a=b c"
TRAP = """
CREATE FUNCTION trap() RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN
  IF current_setting('application_name') = 'failover-agent' THEN RAISE 'the agent has run this'; END IF;
  RETURN 0;
END $$
"""


@pytest.fixture(scope="module")
def primary() -> Iterator[Node]:
    with empty_nodes() as (db1, _):
        db1.postgres.init(lambda _: None)
        db1.postgres.start_primary()
        db1.sql("CREATE DATABASE closed ALLOW_CONNECTIONS false")
        yield db1


@pytest.fixture
def shop(primary: Node) -> Iterator[psycopg.Connection[Any]]:
    primary.sql(f'CREATE DATABASE "{SHOP}"')
    with psycopg.connect(
        host=str(primary.plan.socket_dir), user=USER, dbname=SHOP, autocommit=True
    ) as session:
        yield session
    primary.sql(f'DROP DATABASE "{SHOP}" WITH (FORCE)')


def test_a_database_without_unlogged_relations_is_not_asked(primary: Node, shop) -> None:
    shop.execute("CREATE TABLE logged AS SELECT 1")

    assert primary.postgres.unlogged_rows() == UnloggedRows()


def test_only_tables_with_rows_and_used_sequences_are_named(primary: Node, shop) -> None:
    shop.execute(TRAP)
    shop.execute("""
        CREATE UNLOGGED TABLE "50% Carts" AS SELECT n FROM generate_series(1, 200000) n;
        CREATE INDEX ON "50% Carts" ((n + trap()));
        CREATE UNLOGGED TABLE no_columns (); INSERT INTO no_columns DEFAULT VALUES;
        CREATE UNLOGGED TABLE never_used (id serial PRIMARY KEY);
        CREATE UNLOGGED TABLE queue (id serial); INSERT INTO queue DEFAULT VALUES; DELETE FROM queue;
        CREATE UNLOGGED TABLE parent (n int); CREATE TABLE child () INHERITS (parent);
        INSERT INTO child VALUES (1)
    """)
    expected = ['public."50% Carts"', "public.no_columns"]
    if primary.plan.version >= 15:  # before, every sequence is logged
        shop.execute("CREATE UNLOGGED SEQUENCE tickets; SELECT setval('tickets', 500, false)")
        expected += ["public.queue_id_seq (a sequence)", "public.tickets (a sequence)"]

    found = primary.postgres.unlogged_rows()

    assert found == UnloggedRows(tuple(f"{SHOP}.{name}" for name in expected), has_relations=True)


def test_a_database_that_gives_no_answer_is_unknown_and_no_table(primary: Node, shop) -> None:
    shop.execute("CREATE UNLOGGED TABLE carts ()")
    assert primary.postgres.unlogged_rows() == UnloggedRows(has_relations=True)

    with shop.transaction():
        shop.execute("LOCK carts")
        found = primary.postgres.unlogged_rows()

    assert (found.tables, SHOP in found.unknown, "closed" in found.unknown) == ((), True, False)
