"""Clients on the application host that log in at a steady rate, with the login that a file names.

They stand for applications that cache their secret: `LoginClients.use` gives them a newer version.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any

from rehearsal.cluster import Cluster
from rehearsal.waiting import wait_for

LOGIN, LOG, UNIT = "/root/login.json", "/root/logins.jsonl", "login-clients"
PER_S = 6  # 20 logins a second, with TLS and SCRAM, take more than one of the two cores
# Each service has eight threads, so that a slow login does not lower the rate.
PROGRAM = """
import json, sys, threading, time, psycopg
login, log, every_s = sys.argv[1], open(sys.argv[2], "w", buffering=1), 8 / float(sys.argv[3])
def client(service, delay_s):
    time.sleep(delay_s)
    while True:
        with open(login) as file:
            way = json.load(file)
        began, error = time.time(), ""
        try:
            with psycopg.connect(service=service, connect_timeout=20, keepalives_count=10, **way) as session:
                session.execute("select 1")
        except psycopg.Error as refused:
            error = str(refused)
        found = dict(service=service, user=way.get("user", ""), began=began, ended=time.time(), error=error)
        log.write(json.dumps(found) + "\\n")
        time.sleep(max(0, began + every_s - time.time()))
for service in sys.argv[4:]:
    for n in range(8):
        threading.Thread(target=client, args=(service, n * every_s / 8)).start()
"""


@dataclass(frozen=True, slots=True)
class Attempt:
    service: str
    user: str  # empty: the service file's
    began: float
    ended: float
    error: str


@dataclass(frozen=True, slots=True)
class LoginClients:
    cluster: Cluster
    services: Sequence[str]

    def use(self, secret: Mapping[str, Any]) -> None:
        """Switch to a secret's login, and wait until it has worked through every service."""
        seen = len(self.attempts())
        self.write({"user": secret["username"], "password": secret["password"]})

        def admitted() -> bool:
            later = self.attempts()[seen:]
            return {a.service for a in later if a.user == secret["username"] and not a.error} == {
                *self.services
            }

        wait_for(f"logins as {secret['username']}", admitted, 120, every_s=1)

    def write(self, way: Mapping[str, str]) -> None:
        script = 'umask 077; printf %s "$1" >"$2.new"; mv "$2.new" "$2"'
        self.cluster.lab.execute(self.cluster.app, "sh", "-c", script, "-", json.dumps(way), LOGIN)

    def attempts(self) -> list[Attempt]:
        lines = self.cluster.lab.execute(self.cluster.app, "cat", LOG, check=False).splitlines()
        return [Attempt(**json.loads(line)) for line in lines if line.endswith("}")]


@contextmanager
def logging_in(
    cluster: Cluster, services: Sequence[str] = ("writer", "pool"), per_s: float = PER_S
) -> Iterator[LoginClients]:
    """Log in `per_s` times a second in all, at first as the service file says."""
    clients = LoginClients(cluster, services)
    clients.write({})
    program = ("python3", "-c", PROGRAM, LOGIN, LOG, str(per_s / len(services)), *services)
    cluster.lab.execute(cluster.app, "systemd-run", "--quiet", "--collect", f"--unit={UNIT}", *program)
    try:
        wait_for("the first login", clients.attempts, 60)
        yield clients
    finally:
        cluster.lab.execute(cluster.app, "systemctl", "stop", UNIT, check=False)
