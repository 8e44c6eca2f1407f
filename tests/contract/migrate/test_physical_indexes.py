"""A physical migration admits no client to an index that the source's libraries have ordered otherwise (I1).

Method: the source's C.UTF-8 is another locale, which sorts `a` before `B`. The nodes' sorts by code point.
"""

from __future__ import annotations

import json

import psycopg
import pytest

from tests.contract.failover.test_agents import World, world
from tests.contract.postgres_nodes import MEMBERS, until
from tests.support.postgres_versions import build_has_own_libc

from .physical_source import Operator, Server, give_locale, servers
from .test_physical_sources import await_nodes

__all__ = ["servers", "world"]
pytestmark = [
    pytest.mark.lab,
    pytest.mark.skipif(
        build_has_own_libc(), reason="the servers have another glibc than the nodes' programs"
    ),
]

ROUTER = ["standbys"]  # the source sees db1 at its other address
SCHEMA = """
CREATE EXTENSION amcheck;
CREATE TABLE words (word text PRIMARY KEY, number serial UNIQUE);
INSERT INTO words SELECT (ARRAY['a', 'B', 'c', 'D'])[1 + n % 4] || n FROM generate_series(1, 2000) n;
CREATE TABLE late (word text PRIMARY KEY); CREATE TABLE alike (word text PRIMARY KEY);
INSERT INTO late SELECT 'a' || n FROM generate_series(1, 2000) n; INSERT INTO alike TABLE late;
CREATE TABLE parted (word text) PARTITION BY RANGE (word);
CREATE TABLE low PARTITION OF parted FOR VALUES FROM (MINVALUE) TO ('m');
CREATE TABLE high PARTITION OF parted DEFAULT;
INSERT INTO parted VALUES ('Z');
GRANT SELECT ON words, late TO client
"""
MISSED = """
SELECT count(*) FROM (SELECT word || '' AS word FROM {0} OFFSET 0) every
 WHERE (SELECT count(*) FROM {0} WHERE word = every.word) = 0
"""
FILES = "SELECT relname, relfilenode FROM pg_class WHERE relname ~ '_p?key$' AND relnamespace = 2200"


def missed_by_a_client(node: str) -> list[int] | None:
    """Return for two tables how many rows their index does not find; None if the node admits no client."""
    login = {"host": MEMBERS[node], "user": "client", "dbname": "postgres", "connect_timeout": 2}
    try:
        with psycopg.connect(**login, options="-c enable_seqscan=off -c jit=off") as session:
            return [session.execute(MISSED.format(table)).fetchone()[0] for table in ("words", "late")]
    except psycopg.OperationalError:
        return None


@pytest.mark.guard
def test_the_wrong_indexes_are_rebuilt_before_a_client_is_admitted(
    world: World, servers: tuple[Server, Server]
) -> None:
    source, _ = servers
    operator = Operator(world, servers)
    give_locale(servers, "C.UTF-8", like="se_NO")
    source.sql(SCHEMA)
    operator.move_in()
    findings = operator.run("check", stdin=operator.request(ignore=ROUTER))["findings"]
    assert "collation" in {one["check"] for one in findings}
    assert missed_by_a_client("db2") is None

    refused = [operator.attempt(step) for step in ("verify", "begin")]
    assert [(one["error"], "public.high" in one["message"]) for one in refused] == [("CheckFailed", True)] * 2
    assert operator.run("status")["phase"] == "replicating"

    source.sql("DELETE FROM parted")
    await_nodes(operator)
    verified = operator.run("verify")
    assert (verified["checked"], verified["to_rebuild"]) == (2, ["postgres.public.words_pkey"])

    before = dict(source.sql(FILES))
    begun = operator.run("begin")
    source.sql("INSERT INTO late VALUES ('B'); INSERT INTO alike VALUES ('b')")  # after the long part
    operator.demote(begun["action"])
    completing = operator.begin("complete", f"--token={begun['token']}")
    for node in MEMBERS:
        until(lambda: missed_by_a_client(node) is not None)  # noqa: B023
        assert missed_by_a_client(node) == [0, 0]
    assert "error" not in json.loads(completing.communicate()[0])
    after = dict(world.nodes["db2"].sql(FILES))
    assert {name for name in after if after[name] != before[name]} == {"words_pkey", "late_pkey"}

    # The source writes again, so the next switch needs another check.
    back = operator.run("back")
    operator.do(back["action"])
    until(lambda: source.sql("SELECT pg_is_in_recovery()") == [(False,)])
    for command in back["reindex"]:
        source.shell(command)
    assert source.sql("SELECT bt_index_check('words_pkey'), bt_index_check('late_pkey')")
    until(lambda: world.status("db1")["partner"]["streaming"])
    operator.await_streaming()
    assert missed_by_a_client("db2") is None
    assert missed_by_a_client(operator.switch()["primary"]) == [0, 0]


def test_the_same_libraries_need_no_check_and_no_amcheck(
    world: World, servers: tuple[Server, Server]
) -> None:
    operator = Operator(world, servers)
    servers[0].sql(SCHEMA.replace("CREATE EXTENSION amcheck;", ""))
    operator.move_in()
    until(lambda: missed_by_a_client("db2") == [0, 0])

    assert operator.run("verify") == {
        "checked": 0,
        "to_rebuild": [],
        "unchecked": [],
        "notes": [],
    }

    servers[0].sql("CREATE INDEX folded ON words (lower(word))")
    await_nodes(operator)
    assert "public.folded" in operator.attempt("begin")["message"]
    operator.run("prepare", stdin=operator.request(ignore=ROUTER))
    assert operator.run("compare", stdin=operator.request())["different"] == []
    await_nodes(operator)
    operator.switch()
    assert "name=indexes" not in (world.place / "db1.log").read_text()
