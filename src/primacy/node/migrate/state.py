"""The state of a migration, and its row in the target's `postgres` database."""

from __future__ import annotations

import secrets
from dataclasses import dataclass, field
from typing import Any, Literal

from psycopg.types.json import Jsonb

from failover_agent import json_values
from primacy.node.migrate.errors import MigrationFailed
from primacy.node.migrate.server import Server, Session, Side

SCHEMA = "primacy_migration_state"
_TABLE = f"{SCHEMA}.migration"


@dataclass(frozen=True, slots=True)
class Options:
    """The options of `check` and `start`."""

    source: str = ""  # a connection string, with its password
    source_ca: str = ""  # PEM
    databases: tuple[str, ...] = ()  # empty: all
    generation: bool = False  # the source is this cluster's previous generation
    reverse: bool = True
    freeze_schema: bool = False
    ignore: tuple[str, ...] = ()  # checks whose errors the operator accepts


@dataclass(slots=True)
class Database:
    name: str
    slot: str  # the same name on whichever side publishes
    stage: Literal["new", "subscribed", "ready"] = "new"
    is_copy: bool = False  # the target's database of this name is ours to replace
    oid: int | None = None  # of the copy; 0 until it exists, and None if an earlier release created it
    # Tables that were given REPLICA IDENTITY FULL, by quoted name, with the identity that they had.
    identities: dict[str, str] = field(default_factory=dict)
    is_set_aside: bool = False  # the target had an empty database of this name, which `abort` brings back
    aws_s3_grants: dict[str, list[str]] = field(default_factory=dict)  # in that database
    # Differences that do not count, such as the text of a view in two versions, with a digest of both values.
    # None until the schema is copied, and in the state of a release that compared dumps.
    accepted: dict[str, str] | None = None
    # Who may connect to the side that has the clients, and whether with grant option. "" is PUBLIC.
    grantees: dict[str, bool] = field(default_factory=dict)
    again: list[str] = field(default_factory=list)  # tables to copy again, by quoted name


@dataclass(slots=True)
class Roles:
    """The target's roles before the migration. Facts are given by `roles.Fact.key`."""

    shared: dict[str, bool]  # those that can use its other databases, and whether they evidently do
    own: list[str]  # facts that only the target had
    wide_groups: list[str]  # the source's roles whose members have rights in other databases too
    undo: dict[str, str | None] = field(default_factory=dict)  # the earlier value of each fact that changed


@dataclass(frozen=True, slots=True)
class Difference:
    database: str
    object: str
    value: str
    repair: Literal["table", "database", "roles", "manual"]  # what `start` copies again
    table: str = ""  # quoted


@dataclass(frozen=True, slots=True)
class Comparison:
    at: float
    identities: dict[str, str]  # `Server.identity` of each side
    shapes: dict[str, str]  # `catalog.shape` of each side's databases
    differences: tuple[Difference, ...]
    changed_rows: dict[str, int] = field(default_factory=dict)  # see `keyless`


@dataclass(frozen=True, slots=True)
class Move:
    """From this time on, this side has the clients."""

    at: float
    side: Side
    timeline: int = 0
    is_certain: bool = True


@dataclass(slots=True)
class Migration:
    options: Options
    databases: list[Database]
    copy_began_at: float
    password: str = field(default_factory=lambda: secrets.token_urlsafe(32))  # of the source's login here
    phase: Literal["copying", "replicating", "switching", "ending"] = "copying"
    clients_on: Side = "source"
    turns: int = 0  # how often the clients have moved
    turned_at: float = 0.0
    moves: list[Move] = field(default_factory=list)
    equal_at: float = 0.0  # in a switch: since when the new side has everything
    comparison: Comparison | None = None
    step: str = ""
    problem: dict[str, str] | None = None
    roles: Roles | None = None
    is_undoable: bool = False  # earlier releases did not record what they replaced on the target
    is_source_clean: bool = False  # at the end, before the migration's role gives up its CONNECT there

    @property
    def names(self) -> list[str]:
        return [database.name for database in self.databases]


class Store:
    """Only the service changes `state` and `result` once the row exists; commands change only `request`."""

    def __init__(self, target: Server) -> None:
        self._target = target

    @property
    def _session(self) -> Session:
        return self._target.session("postgres", "state")

    def is_primary(self) -> bool:
        return not self._session.value("SELECT pg_is_in_recovery()")

    def _read(self, columns: str) -> Any:
        """Return these columns of the row, or None without a migration."""
        try:
            if not self._session.value("SELECT to_regclass($1)", _TABLE):  # an error would be logged
                return None
            return self._session.rows(f"SELECT {columns} FROM {_TABLE}")[0]
        except MigrationFailed as error:  # it has just been dropped
            if error.name != "UndefinedTable":
                raise
            return None

    def load(self) -> Migration | None:
        row = self._read("state")
        return json_values.decode(Migration, row[0]) if row else None

    def create(self, migration: Migration) -> None:
        with self._session.secret_transaction():
            self._session.run("SET LOCAL synchronous_commit = on")
            self._session.run(f"CREATE SCHEMA {SCHEMA}")
            self._session.run(f"CREATE TABLE {_TABLE} (state jsonb NOT NULL, request jsonb, result jsonb)")
            self._session.run(f"INSERT INTO {_TABLE} VALUES ($1)", Jsonb(json_values.encode(migration)))

    def save(self, migration: Migration) -> None:
        """Store the state, as durably as the cluster's replication mode stores any commit."""
        with self._session.secret_transaction():
            self._session.run("SET LOCAL synchronous_commit = on")
            self._session.run(f"UPDATE {_TABLE} SET state = $1", Jsonb(json_values.encode(migration)))

    def drop(self) -> None:
        self._session.run(f"SET LOCAL synchronous_commit = on; DROP SCHEMA {SCHEMA} CASCADE")

    def submit(self, request: dict[str, Any]) -> str:
        """Store a request and return its ID, or the ID of the same request if that is still open."""
        request = request | {"id": secrets.token_hex(6)}
        with self._session.transaction():
            self._session.run("SET LOCAL synchronous_commit = on")
            waiting = self._session.value(f"SELECT request FROM {_TABLE} FOR UPDATE")
            is_repeated = waiting and waiting == request | {"id": waiting["id"]}
            if is_repeated:
                return str(waiting["id"])

            if waiting and request["verb"] not in ("abort", waiting["verb"]):
                hint = "Wait until it has ended; `primacy migrate status` shows its progress."
                raise MigrationFailed("Busy", f"`{waiting['verb']}` is running", hint)
            self._session.run(f"UPDATE {_TABLE} SET request = $1", Jsonb(request))
        return str(request["id"])

    def request_and_result(self) -> tuple[dict[str, Any] | None, dict[str, Any] | None]:
        return self._read("request, result") or (None, None)

    def answer(self, result: dict[str, Any]) -> None:
        self._session.run(
            f"UPDATE {_TABLE} SET result = $1, request = CASE WHEN request ->> 'id' <> $2 THEN request END",
            Jsonb(result),
            result["id"],
        )
