"""The known differences between a pooler and a direct connection, and the table that names them."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

Answers = dict[str, str]  # by "client.case"
Variables = Mapping[str, object]  # of the inventory

PGPOOL, SPLIT, SESSION, TRANSACTION = "pgpool-II", "split roles", "session mode", "transaction mode"
POOLERS: dict[str, Variables] = {
    SESSION: {"primacy_pooler": "pgbouncer", "pgbouncer_pool_mode": "session"},
    TRANSACTION: {"primacy_pooler": "pgbouncer", "pgbouncer_pool_mode": "transaction"},
    PGPOOL: {"primacy_pooler": "pgpool", "pgpool_split_roles": []},  # the default, unlike the lab's cluster
    SPLIT: {"primacy_pooler": "pgpool", "pgpool_split_roles": ["all"]},
}
GROUPS = {
    "pgpool-II": [PGPOOL, SPLIT],
    "pgpool-II, a split role": [SPLIT],
    "pgpool-II, if any role is split": [SPLIT],
    "PgBouncer": [SESSION, TRANSACTION],
    "transaction mode": [TRANSACTION],
    "both": [PGPOOL, SPLIT, SESSION, TRANSACTION],
}


@dataclass(frozen=True)
class Remedy:
    """A way around a limit. The limit's cases run again with `variables`, unless it is a direct connection
    or the application has to change, which the case `instead` then shows."""

    text: str
    variables: Variables = field(default_factory=dict)
    instead: str = ""


@dataclass(frozen=True)
class Limit:
    through: str  # a key of GROUPS
    text: str
    cases: tuple[str, ...]
    remedy: Remedy


WRITER = Remedy("connect to the writer endpoint")
PGBOUNCER = Remedy("`primacy_pooler: pgbouncer`", POOLERS[SESSION])
SESSION_MODE = Remedy("`pgbouncer_pool_mode: session`", POOLERS[SESSION])
NO_SPLITTING = Remedy("`pgpool_split_roles: []`, the default", {"pgpool_split_roles": []})
ROLE_ON_PRIMARY = Remedy("leave the role out of `pgpool_split_roles`", {"pgpool_split_roles": ["reports"]})

LIMITS = [
    Limit(
        "pgpool-II, a split role",
        "Reads can miss other sessions' writes. Writes after a failed `SELECT` in the same transaction can"
        " commit. `idle_in_transaction_session_timeout` ends busy transactions. Views that write"
        " and `default_transaction_isolation = serializable` fail.",
        (
            "sql.read_write_of_another_session",
            "psycopg.failed_read_aborts_the_transaction",
            "sql.idle_in_transaction_session_timeout",
            "sql.view_that_writes",
            "sql.serializable_by_default",
        ),
        ROLE_ON_PRIMARY,
    ),
    Limit(
        "pgpool-II, if any role is split",
        "`idle_session_timeout` ends busy sessions. A new database, such as Django's for tests, refuses"
        " logins until the standby has it.",
        ("sql.idle_session_timeout", "sql.connect_to_a_new_database"),
        NO_SPLITTING,
    ),
    Limit(
        "pgpool-II",
        "By the extended protocol, `COPY FROM` hangs and `COPY TO` disconnects. An empty query fails in an"
        " aborted transaction (Rails sends one). An unknown database gives SQLSTATE `XX000`.",
        (
            "psycopg.copy_in_extended",
            "psycopg.copy_out_extended",
            "sql.empty_query_in_a_failed_transaction",
            "asyncpg.unknown_database",
        ),
        PGBOUNCER,
    ),
    Limit(
        "PgBouncer",
        "Startup parameters such as `search_path` (JDBC's `currentSchema`) and `statement_timeout` are"
        " refused; `extra_float_digits` is ignored.",
        (
            "sql.startup_search_path",
            "asyncpg.startup_search_path",
            "jdbc.startup_search_path",
            "sql.startup_statement_timeout",
            "node.startup_statement_timeout",
            "sql.startup_extra_float_digits",
        ),
        Remedy("`ALTER ROLE … SET`", instead="sql.settings_of_the_role"),
    ),
    Limit(
        "transaction mode",
        "Session state is lost, or passes to other clients: `SET` (also JDBC's `setTransactionIsolation`),"
        " `PREPARE`, `LISTEN`, `currval`, temporary tables, session advisory locks, `WITH HOLD` cursors"
        " (Django's `iterator()`). `pg_restore` leaves others an empty `search_path`. A prepared `SELECT *`"
        " fails after `ADD COLUMN`, even in new sessions.",
        (
            "sql.set_search_path",
            "jdbc.serializable",
            "sql.sql_prepare",
            "sql.listen",
            "sql.currval",
            "sql.temporary_table",
            "sql.session_advisory_lock",
            "sql.cursor_with_hold",
            "django.iterator",
            "tools.session_after_pg_restore",
            "psycopg.prepared_statement_after_migration",
        ),
        SESSION_MODE,
    ),
    Limit(
        "both",
        "`channel_binding=require` fails. A wrong password does not give SQLSTATE `28P01`.",
        ("psycopg.channel_binding", "asyncpg.wrong_password"),
        WRITER,
    ),
]


def limits_of(pooler: str) -> list[Limit]:
    return [limit for limit in LIMITS if pooler in GROUPS[limit.through]]


def differences(direct: Answers, pooled: Answers) -> Answers:
    return {case: answer for case, answer in pooled.items() if answer != direct[case]}


def surprises(pooler: str, direct: Answers, pooled: Answers) -> Answers:
    """Return the differences that are not listed, and the listed ones that did not occur."""
    found = differences(direct, pooled)
    listed = {case for limit in limits_of(pooler) for case in limit.cases}
    unlisted = {case: answer for case, answer in found.items() if case not in listed}
    return unlisted | dict.fromkeys(listed - found.keys(), "listed, but answers as it does directly")


def table(direct: Answers, pooled: Mapping[str, Answers], versions: Mapping[str, str]) -> str:
    """Return the page's section."""
    same = {pooler: len(answers) - len(differences(direct, answers)) for pooler, answers in pooled.items()}
    rows = [f"| {limit.through} | {limit.text} | {limit.remedy.text} |" for limit in LIMITS]
    return "\n".join(
        [
            f"{len(direct)} [test cases](../development/testing.md#drivers) compare a pooler with a direct"
            " connection, using psycopg, asyncpg, SQLAlchemy, Alembic, Django,",
            "node-postgres, JDBC, `pg_dump`, `pg_restore` and `pgbench`."
            f" Through pgpool-II {versions['pgpool2']}, {same[PGPOOL]} behave the same"
            f" ({same[SPLIT]} for a split role).",
            f"Through PgBouncer {versions['pgbouncer']}, {same[SESSION]} do"
            f" ({same[TRANSACTION]} in transaction mode). These are the differences:",
            "",
            "| through | difference | what helps |",
            "|---|---|---|",
            *rows,
        ]
    )
