"""Restore a point-in-time copy of the cluster on one node, with the program that `restore.yml` runs."""

from __future__ import annotations

import json
from datetime import UTC, datetime

from rehearsal.cluster import Cluster

RESTORE_S = 900
PRIMACY_NODE = "/opt/failover-agent/current/venv/bin/primacy-node"
START = 'printf %s "$2" | "$3" restore'
# Starts the copy on a private Unix socket.
READ = """
set -e
cd "$1/data.restoring"
server="-c config_file=$PWD/server.conf -c hba_file=$PWD/hba.conf -c ident_file=$PWD/ident.conf"
server="$server -c unix_socket_directories=$PWD -c listen_addresses= -c archive_mode=off"
"$2/pg_ctl" -D "$1/data" -w -l "$PWD/read.log" -o "$server" start >&2
psql -h "$PWD" -d "$3" -XAtqF ' ' -c "$4"
"$2/pg_ctl" -D "$1/data" -w -m immediate stop >&2
"""


class Copy:
    def __init__(self, cluster: Cluster, node: str, moment: float) -> None:
        version = cluster.query(
            cluster.primary(), "select current_setting('server_version_num')::int / 10000"
        )
        self._cluster, self._node, self._moment = cluster, node, moment
        self._place, self._bin_dir = f"/srv/postgresql/copy-{moment}", f"/usr/lib/postgresql/{version}/bin"

    def restore(self) -> None:
        wish = {
            "bin_dir": self._bin_dir,
            "data_dir": f"{self._place}/data",
            "config": "/etc/pgbackrest.conf",
            "cluster": "primacy",
            "target": {"time": said(self._moment)},
        }
        self._cluster.lab.execute(self._node, "install", "-d", "-o", "postgres", self._place)
        self._shell(START, json.dumps(wish), PRIMACY_NODE)

    def read_and_remove(self, database: str, statement: str) -> list[str]:
        """Query the copy and remove it. Return the rows, with columns separated by spaces."""
        rows = self._shell(READ, self._bin_dir, database, statement).splitlines()
        self._cluster.lab.execute(self._node, "rm", "-rf", self._place, timeout_s=RESTORE_S)
        return rows

    def _shell(self, script: str, *words: str) -> str:
        command = ("sh", "-c", script, "copy", self._place, *words)
        return self._cluster.as_superuser(self._node, *command, timeout_s=RESTORE_S)


def said(moment: float) -> str:
    """Format a Unix time for PostgreSQL and failoverctl."""
    return datetime.fromtimestamp(moment, UTC).isoformat(" ")
