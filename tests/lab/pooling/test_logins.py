"""Each pooler admits only whom PostgreSQL would admit now, and cannot use the instance's AWS role."""

from __future__ import annotations

import json
from collections.abc import Iterator
from functools import partial

import pytest

from rehearsal.cluster import Cluster
from rehearsal.waiting import wait_for
from tests.lab.conftest import SPEC

pytestmark = [pytest.mark.lab, pytest.mark.changes_cluster]

SOON_S = 60.0
FIRST = "first"  # every role's password
ELSEWHERE = "10.99.0.0/16"
ROLES = ("near", "far", "banned", "member", "certified", "trusted", "fenced", "changing")
# Prints how many of 12 logins succeed: pgpool has a process for each client, so one login proves little.
LOG_IN = """
import sys, psycopg
admitted = 0
for _ in range(12):
    try:
        with psycopg.connect(sys.argv[1], connect_timeout=20) as session:
            admitted += session.execute("select 1").fetchone()[0]
    except psycopg.OperationalError as error:
        print(error, file=sys.stderr)
print(admitted)
"""
# The owner of a database revokes its own CONNECT, and logs in without a pause until it is refused.
LOG_IN_UNTIL_REFUSED = """
import sys, psycopg
with psycopg.connect(sys.argv[1]) as session:
    session.execute(f"revoke connect on database {session.info.dbname} from public, near")
try:
    while True:
        with psycopg.connect(sys.argv[1], connect_timeout=20) as session:
            session.execute("select 1")
except (psycopg.OperationalError, psycopg.errors.InsufficientPrivilege):  # PgBouncer: at the first query
    print("refused")
"""
# The lab's own metadata service, on the host's loopback interface.
ASK_METADATA = "import socket; socket.create_connection(('169.254.169.254', 80), 5); print('reached')"


def entries(cluster: Cluster) -> list[dict[str, object]]:
    """Each restriction leaves the poolers' addresses open, so PostgreSQL alone would not apply it."""
    here = next(host["private_ip"] for host in cluster.lab.hosts() if host["name"] == cluster.app) + "/32"
    return [
        {"database": "all", "user": "near", "address": [here, "poolers"]},
        {"database": "all", "user": "far", "address": [ELSEWHERE, "poolers"]},
        {"database": "all", "user": ["near", "far"], "address": "all", "method": "reject"},
        {"database": "all", "user": "banned", "address": here, "method": "reject", "type": "host"},
        {"database": "all", "user": "+outsiders", "address": here, "method": "reject"},
        {"database": "all", "user": "certified", "address": here, "method": "cert"},
        {"database": "all", "user": "trusted", "address": "poolers", "method": "trust"},
        {"database": ["other", "app"], "user": "fenced", "address": here, "method": "reject"},
    ]


@pytest.fixture(scope="module", params=["pgpool", "pgbouncer"])
def pooler(
    request: pytest.FixtureRequest, cluster: Cluster, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[str]:
    given = {"primacy_pooler": request.param, "postgresql_hba_entries": entries(cluster)}
    cluster.play("site.yml", SPEC, print, tmp_path_factory.mktemp("logins") / "log", "-e", json.dumps(given))
    made = "".join(f"create role {role} login createdb password 'first';" for role in ROLES)
    change(cluster, made + "create role outsiders role member")
    yield request.param
    change(cluster, f"drop role if exists outsiders, {', '.join(ROLES)}")


def change(cluster: Cluster, statement: str) -> None:
    """Returns when every standby has replayed it."""
    cluster.change(statement)
    primary = cluster.primary()
    position = cluster.query(primary, "select pg_current_wal_lsn()")
    replayed = f"select bool_and(replay_lsn >= '{position}') from pg_stat_replication"  # noqa: S608
    wait_for("standbys to replay", lambda: cluster.try_query(primary, replayed) == "t", SOON_S)


def admitted(cluster: Cluster, service: str, user: str, secret: str = FIRST, database: str = "app") -> int:
    way = f"service={service} user={user} password={secret} dbname={database}"
    return int(cluster.lab.execute(cluster.app, "python3", "-c", LOG_IN, way, timeout_s=120))


@pytest.mark.parametrize(
    ("user", "password", "database", "expected"),
    [
        ("near", "first", "app", 12),
        ("far", "first", "app", 0),
        ("banned", "first", "app", 0),
        ("member", "first", "app", 0),
        ("certified", "first", "app", 0),
        ("trusted", "wrong", "app", 0),
        ("fenced", "first", "app", 0),
        ("fenced", "first", "postgres", 12),
    ],
)
def test_the_address_rules_hold_directly_and_through_the_pooler(
    cluster: Cluster, pooler: str, user: str, password: str, database: str, expected: int
) -> None:
    found = {way: admitted(cluster, way, user, password, database) for way in ("writer", "pool")}

    assert found == {"writer": expected, "pool": expected}


def test_pgbouncers_other_names_for_a_database_open_nothing(cluster: Cluster, pooler: str) -> None:
    if pooler != "pgbouncer":
        pytest.skip("pgpool has none")

    assert admitted(cluster, "pool", "near", database="app_reader") == 12
    assert admitted(cluster, "pool", "fenced", database="app_reader") == 0
    assert admitted(cluster, "pool", "near", database="primacy_auth") == 0


def test_each_change_of_a_role_applies_to_the_next_login(cluster: Cluster, pooler: str) -> None:
    logins = partial(admitted, cluster, "pool", "changing")
    assert logins("first") == 12

    change(cluster, "alter role changing password 'second'")
    assert (logins("first"), logins("second")) == (0, 12)

    for closes, opens in (("nologin", "login"), ("valid until '2020-01-01'", "valid until 'infinity'")):
        change(cluster, f"alter role changing {closes}")
        assert logins("second") == 0, closes
        change(cluster, f"alter role changing {opens}")
        assert logins("second") == 12, opens

    change(cluster, "drop role changing")
    assert logins("second") == 0


def test_a_revoked_connect_reaches_a_role_that_is_never_idle(cluster: Cluster, pooler: str) -> None:
    """PgBouncer keeps a busy server connection for `server_lifetime`, by default an hour."""
    database = f"busy_{pooler}"
    way = f"service=pool user=near password={FIRST} dbname={database}"
    change(cluster, f"create database {database} owner near")
    try:
        assert admitted(cluster, "pool", "near", database=database) == 12
        program = ("timeout", "150", "python3", "-c", LOG_IN_UNTIL_REFUSED, way)
        assert cluster.lab.execute(cluster.app, *program, timeout_s=180).strip() == "refused"
    finally:
        cluster.change(f"drop database {database} with (force)")


def test_a_database_that_its_clients_left_can_be_copied_and_dropped(cluster: Cluster, pooler: str) -> None:
    """As Django's test runner does."""

    def run(statement: str) -> None:
        way = "service=pool user=near password=first dbname=postgres connect_timeout=20"
        cluster.lab.execute(cluster.app, "psql", way, "-Xqc", statement, timeout_s=SOON_S)

    source, copy = f"source_{pooler}", f"copy_{pooler}"
    change(cluster, f"create database {source} owner near")
    try:
        assert admitted(cluster, "pool", "near", database=source) == 12
        run(f"create database {copy} template {source}")
        assert admitted(cluster, "pool", "near", database=source) == 12
        run(f"drop database {source}")
    finally:
        for name in (source, copy):
            cluster.change(f"drop database if exists {name} with (force)")


def test_the_poolers_user_cannot_reach_the_metadata_service(cluster: Cluster, pooler: str) -> None:
    def ask(user: str) -> str:
        words = ("runuser", "-u", user, "--", "python3", "-c", ASK_METADATA)
        return cluster.lab.execute("db1", *words, check=False).strip()

    assert (ask("root"), ask(pooler)) == ("reached", "")
