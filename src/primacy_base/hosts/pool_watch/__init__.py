"""Closes a pooler's stale connections after its server's address has moved. Also runs without an agent.

pgpool and PgBouncer keep connections for hours without checking them. After a failover, waiting sessions
would hang forever and new clients would get dead connections. The watcher detects the new server as a client
does, and terminates the connections to the old one. It needs none of the cluster's keys, and only the
standard library, plus psycopg with PgBouncer.
"""
