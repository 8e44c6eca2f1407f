"""Lets a superuser into the databases that have `ALLOW_CONNECTIONS false`, while no client is admitted."""

OPEN = """
WITH opened AS (UPDATE pg_database SET datallowconn = true
                 WHERE NOT datallowconn AND datname <> 'template0' RETURNING oid)
SELECT ARRAY(TABLE opened)
"""
CLOSE = "UPDATE pg_database SET datallowconn = false WHERE oid = ANY (%s::oid[])"
