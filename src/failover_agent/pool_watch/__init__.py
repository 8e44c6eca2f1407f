"""Looks after a pooler when the address of its server has moved. Runs on hosts without an agent, too.

pgpool and PgBouncer hold connections for hours and ask nobody whether the other end still lives. After a
failover a session that waits for an answer would hang for ever, and the next clients would be given dead
connections. The watch notices the new server as a client would, and ends what leads to the old one.

It needs no key of the cluster, and beside PgBouncer psycopg; otherwise only the standard library.
"""
