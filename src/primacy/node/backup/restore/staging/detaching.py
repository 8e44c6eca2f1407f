"""Removes the passwords, connections and jobs of a copy's source.

It runs on the restore's private server, which has no scheduler and no replication workers. The statements
change the catalogs directly, so that none of them contacts the server that an object names.
"""

from __future__ import annotations

from collections.abc import Collection

from psycopg import sql

from primacy.node.backup.restore.private_server import PrivateServer

# Without its slot's name, DROP SUBSCRIPTION leaves the publisher's slot to the source. From version 19
# on, a subscription with retain_dead_tuples holds back vacuum even while it is disabled.
OF_SERVER = """
UPDATE pg_subscription SET subenabled = false, subslotname = NULL, subconninfo = 'host=/nonexistent';
DO $$ BEGIN
    IF current_setting('server_version_num')::int >= 190000 THEN
        UPDATE pg_subscription SET subretaindeadtuples = false, subretentionactive = false;
    END IF;
END $$;
UPDATE pg_authid SET rolpassword = NULL WHERE rolpassword IS NOT NULL
"""
# Without a host, libpq's wrappers would connect to this server.
OF_DATABASE = """
UPDATE pg_user_mapping SET umoptions = NULL;
UPDATE pg_foreign_data_wrapper SET fdwoptions = NULL;
UPDATE pg_foreign_server SET srvoptions = (
    SELECT '{host=/nonexistent}'::text[] FROM pg_foreign_data_wrapper w JOIN pg_proc p ON p.oid = fdwvalidator
     WHERE w.oid = srvfdw AND proname ~ '^(postgres_fdw|dblink_fdw|postgresql_fdw)_validator$');
DROP SCHEMA IF EXISTS primacy_migration_state CASCADE;
DO $$ BEGIN
    IF EXISTS (SELECT FROM pg_extension WHERE extname = 'pg_cron') THEN
        UPDATE cron.job SET active = false;
    END IF;
    IF EXISTS (SELECT FROM pg_extension WHERE extname = 'pglogical') THEN
        UPDATE pglogical.subscription SET sub_enabled = false;
        UPDATE pglogical.node_interface SET if_dsn = 'host=/nonexistent';
    END IF;
END $$
"""
PREPARED = "SELECT gid FROM pg_prepared_xacts WHERE database = current_database()"
_CUSTOM_SETTINGS = """
SELECT ARRAY(SELECT DISTINCT name FROM pg_db_role_setting, unnest(setconfig) one, split_part(one, '=', 1) name
              WHERE name ~ '[.]' AND name !~ '^(pgaudit|auto_explain|pg_stat_statements|primacy)[.]'
              ORDER BY 1)
"""


def roll_back_prepared(server: PrivateServer, databases: Collection[str]) -> None:
    """Roll back the prepared transactions, which would lock rows, unmask them, or keep their old versions."""
    for database in databases:
        with server.connect(database) as connection:
            for (gid,) in connection.execute(PREPARED).fetchall():
                connection.execute(sql.SQL("ROLLBACK PREPARED {}").format(gid))


def detach(server: PrivateServer, databases: Collection[str]) -> None:
    """Remove what leads to the source's neighbours."""
    for database in databases:
        with server.connect(database) as connection:
            connection.execute(OF_DATABASE)
    with server.connect("postgres") as connection:
        connection.execute(OF_SERVER)


def report(server: PrivateServer) -> list[str]:
    """Return a line that names the settings of roles and databases in which applications keep their keys."""
    (names,) = server.row(_CUSTOM_SETTINGS)
    return [f"Still set by ALTER ROLE or ALTER DATABASE: {', '.join(names)}"] if names else []
