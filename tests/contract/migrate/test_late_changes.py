"""Changes after the copy are found in both directions, up to the moment when the clients stop."""

from __future__ import annotations

import pytest

from .servers import until

pytestmark = [pytest.mark.lab, pytest.mark.slow]


def differences(result):
    return [one["object"] for one in result["differences"]]


def test_roles_and_the_database_are_compared_in_both_directions_and_finish_always_compares(move_of):
    move = move_of()
    move.source.sql("CREATE ROLE leaver LOGIN IN ROLE app; GRANT CREATE ON DATABASE shop TO pg_monitor")
    move.source.sql("ALTER ROLE app SET work_mem = '5MB'")
    move.copy()
    move.target.sql("CREATE ROLE of_the_cluster")
    move.source.sql(
        "DROP ROLE leaver; REVOKE CREATE ON DATABASE shop FROM pg_monitor; ALTER ROLE app RESET ALL"
    )
    assert differences(move.do("verify")) == ["role app", "role leaver", "the database"]
    move.again()
    move.succeed("verify", "switch")
    assert move.target.value("SELECT to_regrole('leaver')") is None

    move.target.sql("CREATE ROLE newcomer")
    assert (move.do("back")["code"], differences(move.do("verify"))) == ("Differs", ["role newcomer"])
    move.source.sql("CREATE ROLE newcomer")
    move.succeed("verify")
    move.source.sql("INSERT INTO ledger VALUES (900)")
    assert move.do("finish")["code"] == "Differs"
    move.source.sql("DELETE FROM ledger")
    move.target.sql("CREATE ROLE later")
    move.succeed("finish")


def test_a_change_while_the_switch_prepares_stops_it(move_of):
    move = move_of("CREATE MATERIALIZED VIEW one AS SELECT 1")
    move.copy()
    waiting = "SELECT FROM pg_locks WHERE relation = 'one'::regclass AND NOT granted"
    for change, undo in (
        ("ALTER TABLE ledger ADD UNIQUE (side)", "ALTER TABLE ledger DROP CONSTRAINT ledger_side_key"),
        ("ALTER ROLE app CREATEDB", "ALTER ROLE app NOCREATEDB"),
    ):
        with move.target.connect("postgres") as blocker, blocker.transaction():
            blocker.execute("TABLE one")
            request = move.request("switch")
            until(lambda: move.target.sql(waiting))
            move.source.sql(change)
        assert (move.result(request)["code"], move.writable()) == ("Differs", ["source"])
        move.source.sql(undo)
        move.succeed("verify")


@pytest.mark.parametrize(("old", "padding"), [(17, 0), (12, 50_000)])
def test_deleting_another_row_of_equal_value_stops_the_switch(move_of, old, padding):
    rows = f"VALUES (1.0), (1.00) UNION ALL SELECT generate_series(2, {padding})"
    move = move_of(f"CREATE TABLE amount (n numeric); INSERT INTO amount {rows}", old=old)
    move.copy()
    move.source.sql("DELETE FROM amount WHERE n::text = '1.00'", user="app")

    assert (move.do("switch")["code"], move.writable()) == ("Differs", ["source"])


def test_other_values_in_a_generated_column_are_found_and_can_be_accepted(move_of):
    function = "CREATE OR REPLACE FUNCTION rate() RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT {}';".format
    table = "CREATE TABLE t (id int PRIMARY KEY, n int GENERATED ALWAYS AS (rate()) STORED);"
    move = move_of(f"{function(1)} {table} INSERT INTO t VALUES (1); {function(2)}")
    move.start()
    move.wait_until_replicating()

    assert differences(move.do("verify")) == ["table public.t"]
    assert move.do("verify", waive=True)["ok"]
    move.succeed("verify")
