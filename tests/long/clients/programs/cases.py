"""Runs the cases of a Python client, each in a process of its own.

Every client has this interface. It connects as libpq's environment variables say, takes the names of cases
as arguments (none: all), and prints a line for each: the name, a tab and the answer.
"""

import os
import signal
import sys
import time
from contextlib import ExitStack, contextmanager

import psycopg

CASES = {}
STANDBYS = os.environ["STANDBYS"].split()  # all of them: the pooler's zone may have another reader than ours
END_SESSIONS = """
select pg_terminate_backend(pid, 10000) from pg_stat_activity
where usename = current_user and pid <> pg_backend_pid()
"""


def case(function):
    CASES[function.__name__] = function
    return function


def direct(host=None):
    """Connect to `host` or the writer endpoint, without a pooler."""
    return psycopg.connect(host=host or os.environ["WRITER"], port=os.environ["SERVER_PORT"], autocommit=True)


@contextmanager
def another_client():
    """Hold a transaction open. In transaction mode it gets the server connection that was used last."""
    with psycopg.connect() as other:
        other.execute("select 1")
        yield other


@contextmanager
def lagging_standbys():
    """Hold up replay as a report does, with a lock on a table that the primary then locks."""
    with ExitStack() as reports:
        for address in STANDBYS:
            reports.enter_context(direct(address)).execute("begin; select from reported")
        with direct() as writer:
            writer.execute("begin; lock reported; insert into reported values (1); commit")
        yield


def answer_of(function):
    try:
        return repr(function())
    except (Exception, SystemExit) as error:
        return " ".join(f"failed: {type(error).__name__}: {error}".split())


def tidy_up():
    """End server connections with session state, which the next case must not inherit, and await replay."""
    with direct() as writer:
        writer.execute(END_SESSIONS)
        writer.execute("delete from notes")
        written = writer.execute("select pg_current_wal_flush_lsn()").fetchone()
    for address in STANDBYS:
        with direct(address) as standby:
            while standby.execute("select pg_last_wal_replay_lsn() < %s", written).fetchone()[0]:
                time.sleep(0.05)


def main(timeout_s=30):
    for name in sys.argv[1:] or CASES:
        if (child := os.fork()) == 0:
            signal.alarm(timeout_s)
            print(f"{name}\t{answer_of(CASES[name])}", flush=True)
            os._exit(0)
        if status := os.waitpid(child, 0)[1]:
            print(f"{name}\tfailed: {'no answer' if status == signal.SIGALRM else status}", flush=True)
        tidy_up()
