"""Creates this cluster's roles and its slot on the source, because a standby cluster cannot write."""

from __future__ import annotations

from psycopg.sql import SQL, Identifier, Literal

from failover_agent.adapters.postgres.access import foreign
from failover_agent.adapters.postgres.plan import MOVER, REPLICATOR, REWINDER, SUPERUSER
from failover_agent.adapters.postgres.rebuild.initdb_and_clone import REWIND_FUNCTIONS
from primacy.node.migrate.physical.survey import Connection, Request, Source, Survey
from primacy_base.common import scram, session_options
from primacy_base.hosts import pgbouncer_auth

MONITORS = ("primacy_monitor", "primacy_exporter")  # they log in by the local socket, without a password
CHECKPOINTS_SINCE = 150000  # the role pg_checkpoint


def prepare(request: Request, source: Source, survey: Survey) -> list[str]:
    """Return the roles that were created. It can be repeated. Raises MigrationFailed."""
    before = survey.cluster["roles"]
    passwords = {role: password for role, (_file, password) in request.own_roles.items()}
    passwords[MOVER] = passwords[REWINDER]
    pooler_password = passwords.pop(pgbouncer_auth.ROLE, "")
    wanted = [SUPERUSER, *MONITORS, *passwords]

    with source.as_superuser(survey.primary) as connection:
        connection.autocommit = False
        connection.execute("SET session_replication_role = replica")  # no event trigger of a user's runs
        connection.execute(session_options.unrecorded())
        for role in wanted:
            if role not in before:
                connection.execute(SQL("CREATE ROLE {} LOGIN").format(Identifier(role)))
        for role, password in passwords.items():
            _set_password(connection, role, password, before.get(role, {}).get("password", ""))
        _grant(connection, [role for role in wanted if role != SUPERUSER])
        if SUPERUSER not in before:
            connection.execute(f"ALTER ROLE {SUPERUSER} SUPERUSER")
        connection.commit()

        if pooler_password:
            pgbouncer_auth.apply(connection, pooler_password, dry=False)
            wanted.append(pgbouncer_auth.ROLE)
        connection.execute(foreign.CREATE_SLOT)
    return [role for role in wanted if role not in before]


def _set_password(connection: Connection, role: str, password: str, stored: str) -> None:
    """Never change a password that the source itself may use."""
    is_the_sources = bool(stored) and role in (REPLICATOR, REWINDER)
    if not is_the_sources and not scram.is_of(stored, password):
        verifier = Literal(scram.scram_verifier(password))
        connection.execute(SQL("ALTER ROLE {} PASSWORD {}").format(Identifier(role), verifier))


def _grant(connection: Connection, roles: list[str]) -> None:
    connection.execute(f"ALTER ROLE {REPLICATOR} LOGIN REPLICATION")
    connection.execute(f"ALTER ROLE {REWINDER} LOGIN")
    connection.execute(f"ALTER ROLE {MOVER} REPLICATION")  # for the slot
    for function in REWIND_FUNCTIONS:
        connection.execute(f"GRANT EXECUTE ON FUNCTION pg_catalog.{function} TO {REWINDER}, {MOVER}")
    connection.execute(f"GRANT pg_monitor TO {', '.join((MOVER, *MONITORS))}")
    if connection.info.server_version >= CHECKPOINTS_SINCE:
        connection.execute(f"GRANT pg_checkpoint TO {MOVER}")
    names = SQL(", ").join(map(Identifier, roles))
    connection.execute(SQL("GRANT CONNECT ON DATABASE postgres TO {}").format(names))
