"""Archives a primary's last commits before `primacy stop` powers it off.

The shutdown cannot archive them, because that needs the agent (N6), which stops together with PostgreSQL. So
an nftables table drops new connections first. It ends with the boot or after CLOSED_S, even if this command
is killed. Standbys stay connected, and the agent uses the local socket.

That socket cannot be closed to other sessions, and pg_cron needs none. So a file in /run makes transactions
read-only by default, for just as long. Primacy's own sessions override that. If something else does, or if a
subscription applies changes, the commits that continue are reported.
"""

from __future__ import annotations

import json
import shlex
from typing import Any

from failover_agent.paths import STOP_FILE
from primacy.cli.cluster.connection import Cluster
from primacy.cli.console.errors import Failure
from primacy.cli.console.text import progress
from primacy_base.common import session_options
from primacy_base.common.progress import poll
from primacy_base.common.units import quantity
from primacy_base.common.wal_switch import POLL_S, STALLED_S, SWITCH, WAITING

CLOSED_S = 600
SHOWN_EVERY_SEGMENTS = 100
ROUNDS = 4  # autovacuum and the restore markers commit now and then
NFT = ("nft", "-f", "-")
REOPEN = "add table inet primacy_stop\ndelete table inet primacy_stop\n"
# It comes before the gate redirects the replication port.
CLOSE = """table inet primacy_stop {{
    set closed {{ type inet_service; flags timeout; elements = {{ {port} timeout {closed_s}s }}; }}
    chain clients {{
        type filter hook prerouting priority raw;
        tcp dport @closed tcp flags & (syn | ack) == syn drop
    }}
}}
"""
READ_ONLY_FILE = str(STOP_FILE)  # postgresql.conf includes it
# A unit removes the file once it is no longer renewed. It starts before the file has any effect.
READ_ONLY = """set -e; umask 022; touch {file}
test -s {file} && exit
systemd-run --quiet --collect sh -c {expiry} || exit 0
echo 'default_transaction_read_only = on' >{file}; {reload}"""
EXPIRY = "while find {file} -newermt '{closed_s} seconds ago' | grep -q .; do sleep 1; done; {read_write}"
READ_WRITE = "rm -f {file}; {reload} || true"  # PostgreSQL may be down
IS_READ_ONLY = "SELECT count(*) > 0 FROM pg_file_settings WHERE sourcefile = '{}' AND applied"
COMMITS = "SELECT pg_current_snapshot()::text"  # changes whenever a transaction that has written ends
ARCHIVES = "SELECT current_setting('archive_mode') <> 'off' AND NOT pg_is_in_recovery()"
# Those on the local socket and the replication port are Primacy's own, and would come back at once.
# Other local sessions and workers end only if their transaction or procedure began before it was read-only.
END_SESSIONS = """
SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity
 WHERE usename NOT IN ('replicator', 'rewinder') AND backend_type NOT IN ('walsender', 'autovacuum worker')
   AND (backend_type = 'client backend' AND client_port > 0
        OR state <> 'idle' AND least(xact_start, query_start) < pg_conf_load_time()
           AND application_name !~ '^(primacy|failover)-')
"""


def archive(cluster: Cluster, primary: str) -> None:
    """End the clients' sessions, and wait until their commits are archived. Raises Failure.

    Clients stay out until `reopen`. A server without an archive is left alone.
    """
    if not _value(cluster, primary, ARCHIVES):
        return

    progress(f"Ending the sessions, and archiving the last commits of {cluster.name}")
    for _ in range(ROUNDS):
        if _archive_once(cluster, primary) == _value(cluster, primary, COMMITS):
            break
    else:
        why = "a subscription, or a local session that overrides default_transaction_read_only, still commits"
        raise Failure("RemoteCommandFailed", f"{primary}: {why}")

    if not _value(cluster, primary, IS_READ_ONLY.format(READ_ONLY_FILE)):
        why = "ALTER SYSTEM sets default_transaction_read_only, or `primacy apply` is due after an upgrade"
        raise Failure("RemoteCommandFailed", f"{primary}: local sessions can still commit, because {why}")


def _archive_once(cluster: Cluster, primary: str) -> str:
    """Archive the WAL up to now. Returns the value of COMMITS that the archive is sure to include."""
    commits = ""
    last_segment = ""
    waiting = 0
    for _ in poll(lambda: waiting, stalled_s=STALLED_S, every_s=POLL_S):  # noqa: B023  # the latest count
        _close(cluster, primary)
        if _value(cluster, primary, END_SESSIONS):  # also one that was logging in
            last_segment = ""
        elif not last_segment:
            commits = _value(cluster, primary, COMMITS)
            _, last_segment = _value(cluster, primary, SWITCH).split()
        else:
            before = waiting
            waiting = _value(cluster, primary, WAITING.format(last_segment))
            if not waiting:
                return commits
            if waiting // SHOWN_EVERY_SEGMENTS != before // SHOWN_EVERY_SEGMENTS:
                progress(f"  {quantity(waiting, 'WAL segment')} left")
    what = f"the archiver has not reached {last_segment}" if last_segment else "some sessions do not end"
    raise Failure("RemoteCommandFailed", f"{primary}: {what}, after {STALLED_S:g} s without progress")


def _close(cluster: Cluster, primary: str) -> None:
    """Keep clients out and transactions read-only for the next CLOSED_S."""
    close = REOPEN + CLOSE.format(port=cluster.host(primary).postgres_port, closed_s=CLOSED_S)
    _run(cluster, primary, NFT, close)

    words = {"file": READ_ONLY_FILE, "reload": _reload(cluster, primary)}
    expiry = EXPIRY.format(closed_s=CLOSED_S, read_write=READ_WRITE.format(**words), **words)
    _run(cluster, primary, ("sh", "-c", READ_ONLY.format(expiry=shlex.quote(expiry), **words)), "")


def _reload(cluster: Cluster, host: str) -> str:
    return shlex.join((*_psql(cluster, host), "--command=SELECT pg_reload_conf()"))


def reopen(cluster: Cluster, primary: str) -> None:
    """Admit clients and writes again, if `archive` keeps them out. Raises Failure."""
    read_write = READ_WRITE.format(file=READ_ONLY_FILE, reload=_reload(cluster, primary))
    try:
        _run(cluster, primary, ("sh", "-c", f"if test -e {READ_ONLY_FILE}; then {read_write}; fi"), "")
    finally:
        _run(cluster, primary, NFT, REOPEN)


def _value(cluster: Cluster, host: str, query: str) -> Any:
    return json.loads(_run(cluster, host, _psql(cluster, host), f"SELECT to_json(({query}))"))


def _psql(cluster: Cluster, host: str) -> tuple[str, ...]:
    environment = (
        "PGHOST=/run/postgresql",
        f"PGPORT={cluster.host(host).postgres_port}",
        "PGDATABASE=postgres",
        f"PGOPTIONS={session_options.options(session_options.NO_TRIGGERS)}",
    )
    return ("runuser", "-u", "postgres", "--", "env", *environment, "psql", "-XAtqw", "--set=ON_ERROR_STOP=1")


def _run(cluster: Cluster, host: str, argv: tuple[str, ...], stdin: str) -> str:
    done = cluster.run(host, argv, stdin=stdin)
    if not done.ok:
        raise Failure("RemoteCommandFailed", f"{host}: {done.stderr.strip()}")
    return done.stdout
