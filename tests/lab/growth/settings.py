"""A temporary PostgreSQL setting on one node, where ALTER SYSTEM is not allowed."""

from contextlib import contextmanager

from rehearsal.waiting import wait_for

FILE = "/etc/primacy/postgresql/postgresql.conf"


@contextmanager
def setting(cluster, node, name, value):
    cluster.lab.execute(node, "sed", "-i", f"$ a {name} = {value}", FILE)
    try:
        cluster.query(node, "select pg_reload_conf()")
        wait_for(f"{name} to be {value}", lambda: cluster.try_query(node, f"show {name}") == value, 60)
        yield
    finally:
        cluster.lab.execute(node, "sed", "-i", "$ d", FILE)
        cluster.query(node, "select pg_reload_conf()")
