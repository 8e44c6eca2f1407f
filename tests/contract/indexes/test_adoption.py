"""Real agents admit no client to adopted data before its indexes are right (I1)."""

from __future__ import annotations

import subprocess
from pathlib import Path

import psycopg
import pytest

from failover_agent.adapters.postgres.data_dir import on_disk
from primacy.node.ctl import adopt
from tests.contract.failover.test_agents import World, world
from tests.contract.indexes.other_libraries import old_locales
from tests.contract.postgres_nodes import MEMBERS, USER, until

__all__ = ["old_locales", "world"]
pytestmark = pytest.mark.lab

STATEMENTS = """
CREATE ROLE client LOGIN SUPERUSER
CREATE TABLE t (word text PRIMARY KEY); CREATE UNIQUE INDEX folded ON t (lower(word))
INSERT INTO t SELECT (ARRAY['a', 'B', 'c', 'D'])[1 + n % 4] || n FROM generate_series(1, 2000) n
INSERT INTO t VALUES ('I'), ('i')
"""
FOUND = "SELECT sum((SELECT count(*) FROM t WHERE word = w)) FROM (SELECT word || '' FROM t OFFSET 0) a (w)"


def found_by_a_client(node: str) -> int | None:
    """Return how many rows the primary key finds; None if the node admits no client."""
    login = {"host": MEMBERS[node], "user": "client", "dbname": "postgres", "connect_timeout": 2}
    try:
        with psycopg.connect(**login, options="-c enable_seqscan=off -c jit=off") as session:
            return session.execute(FOUND).fetchone()[0]
    except psycopg.OperationalError:
        return None


def test_the_gates_stay_closed_until_the_duplicates_are_gone(world: World, old_locales: Path) -> None:
    plan = world.nodes["db1"].plan
    as_before = {"user": USER, "group": USER, "env": {"LOCPATH": str(old_locales)}, "cwd": "/", "check": True}
    subprocess.run((plan.program("initdb"), "-N", "--locale=C.UTF-8", plan.data_dir), **as_before)
    single_user = (plan.program("postgres"), "--single", "-D", plan.data_dir, "postgres")
    subprocess.run(single_user, input=STATEMENTS, text=True, **as_before)
    identifier = on_disk.read_control(plan).system_identifier
    adopt.prepare(plan, identifier)
    (plan.state_dir / "bootstrap-token").write_text(f"adopt {identifier} once")
    (world.nodes["db2"].plan.state_dir / "bootstrap-token").unlink()
    for name, node in world.nodes.items():
        with (node.plan.config_file.parent / "pg_hba.conf").open("a") as hba:
            hba.write("host all client all trust\n")
        world.start(name)

    def problems(name: str) -> dict[str, str]:
        return {one["error"]: one["message"] for one in world.status(name).get("problems", ())}

    until(lambda: "public.folded" in problems("db2").get("IndexesUnchecked", ""))
    assert [found_by_a_client(name) for name in MEMBERS] == [None, None]

    world.nodes["db1"].sql("SET synchronous_commit = local; DELETE FROM t WHERE word = 'I'")
    for name in MEMBERS:
        until(lambda: found_by_a_client(name) is not None)  # noqa: B023
        assert found_by_a_client(name) == 2001
    assert "IndexesUnchecked" not in problems("db1")
