"""Test pgpool's own failover under `no_new_sessions`: `python -m rehearsal.pgpool_failover --help`.

The setup follows pgpool's manual (example-cluster.html: settings, failover.sh, follow_primary.sh), without
passwords. It runs separate servers on the three nodes of a lab cluster and pgpool on the application host,
and removes them at the end. The cluster itself keeps running, and sees a power loss.
"""

from __future__ import annotations

import os
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import click

from rehearsal.aws import port_open
from rehearsal.benchmarks import page
from rehearsal.cli import CLUSTER_LAB, HELP
from rehearsal.clients.load import ANALYSTS, HEAVY
from rehearsal.errors import BuildFailed, RehearsalError
from rehearsal.lab import Lab
from rehearsal.scenarios.disturbances import BETWEEN_BLIPS_S, BLIP_S
from rehearsal.waiting import wait_for, wait_until

NOBODY_NEW_S = 60.0
BLIPS = 3
SETTLE_S = 60.0  # for late failovers, and for pgpool to reattach nodes
GIVEN_UP_S = 300.0
PORT = 5499  # not behind the agents' gate
BIN, DATA, HOME = "/usr/lib/postgresql/17/bin", "/var/lib/postgresql/peer", "/var/lib/postgresql"
SERVERS = ("db1", "db2", "db3")
APP = "app1"


@dataclass(frozen=True, slots=True)
class Variant:
    """One configuration to test."""

    about: str
    checks: str  # settings of the health check
    retries: int = 15  # tcp_retries2 of the application host; Linux' default


EXAMPLE = "health_check_timeout = 30\nhealth_check_max_retries = 3"
VARIANTS = (
    Variant("the manual's example: `health_check_timeout = 30`, `health_check_max_retries = 3`", EXAMPLE),
    Variant("the manual's defaults for both: 20 and 0", ""),
    Variant("the example with `tcp_retries2 = 1`, as on our application hosts", EXAMPLE, 1),
)
PGPOOL = f"""
backend_clustering_mode = 'streaming_replication'
listen_addresses = '*'
port = 9999
sr_check_user = 'pgpool'
health_check_period = 5
health_check_user = 'pgpool'
failover_command = '{HOME}/failover.sh %d %h %p %D %m %H %M %P %r %R %N %S'
follow_primary_command = '{HOME}/follow_primary.sh %d %h %p %D %m %H %M %P %r %R'
logdir = '/run/peer'
pid_file_name = '/run/peer/pgpool.pid'
""" + "".join(
    f"""
backend_hostname{number} = '{name}'
backend_port{number} = {PORT}
backend_weight{number} = 1
backend_data_directory{number} = '{DATA}'
backend_flag{number} = 'ALLOW_TO_FAILOVER'
backend_application_name{number} = '{name}'
"""
    for number, name in enumerate(SERVERS)
)
# The manual's scripts are among the examples of Debian's package, which lab hosts do not install.
INSTALL = f"""
set -e
apt-get -qq update
apt-get -qq install -y --no-install-recommends pgpool2 >/dev/null
systemctl disable -q --now pgpool2
cd "$(mktemp -d)" && chmod 755 . && apt-get -qq download pgpool2 && dpkg-deb -x pgpool2_*.deb .
for script in failover follow_primary; do
    sed -e 's|^PGHOME=.*|PGHOME=/usr/lib/postgresql/17|' -e 's|^PGPOOL_PATH=.*|PGPOOL_PATH=/usr/sbin|' \\
        usr/share/doc/pgpool2/examples/$script.sh.sample >{HOME}/$script.sh
    chmod 755 {HOME}/$script.sh
done
cat >{HOME}/pgpool.conf <<'END'
{PGPOOL}
END
echo "pgpool:$(pg_md5 pgpool)" >{HOME}/pcp.conf
echo localhost:9898:pgpool:pgpool >{HOME}/.pcppass
chmod 600 {HOME}/.pcppass
install -d -m 700 {HOME}/.ssh
rm -f {HOME}/.ssh/id_rsa_pgpool
ssh-keygen -q -t ed25519 -N '' -f {HOME}/.ssh/id_rsa_pgpool
chown -R postgres: {HOME}
cat {HOME}/.ssh/id_rsa_pgpool.pub
"""
LET_IN = f"""
install -d -m 700 -o postgres -g postgres {HOME}/.ssh
echo '%s' >{HOME}/.ssh/authorized_keys
chown postgres: {HOME}/.ssh/authorized_keys
"""
PRIMARY = f"""
set -e
{BIN}/initdb -D {DATA} >/dev/null
printf '%s\\n' "listen_addresses = '*'" 'port = {PORT}' 'wal_log_hints = on' >>{DATA}/postgresql.conf
printf 'host %s all 0.0.0.0/0 trust\\n' all replication >>{DATA}/pg_hba.conf
{BIN}/pg_ctl -w -D {DATA} -l {HOME}/peer.log start >/dev/null
{BIN}/psql -q -p {PORT} -c 'create role pgpool login' -c 'create role repl replication login' \\
    -c 'grant pg_monitor to pgpool' -c 'create table written (id bigserial)'
"""
STANDBY = f"""
set -e
{BIN}/pg_basebackup -D {DATA} -R -C -S %s -d 'host={SERVERS[0]} port={PORT} user=repl application_name=%s'
{BIN}/pg_ctl -w -D {DATA} -l {HOME}/peer.log start >/dev/null
"""
START = f"""
systemd-run --quiet --unit=peer-pgpool --uid=postgres --property=RuntimeDirectory=peer \\
    pgpool -n -D -f {HOME}/pgpool.conf -F {HOME}/pcp.conf
"""
POOL = "host=127.0.0.1 port=9999 user=postgres dbname=postgres"
# One connected client commits ten times a second; a new one connects every second, with a 2 s timeout.
CLIENTS = f"""
printf '%s' 'insert into written default values; select pg_sleep(0.1);' >/tmp/peer.sql
printf '%s' '/*NO LOAD BALANCE*/ {HEAVY}' >/tmp/peer-heavy.sql
pgbench -n -c 1 -T {{seconds}} -f /tmp/peer.sql '{POOL}' &
pgbench -n -c {ANALYSTS} -T {{seconds}} -f /tmp/peer-heavy.sql '{POOL}' &
for _ in $(seq {{seconds}}); do
    PGCONNECT_TIMEOUT=2 psql '{POOL}' -XAtqc 'insert into written default values' &
    sleep 1
done >/dev/null 2>&1
"""


TITLE = "pgpool's own failover, with the settings of its manual"
PART = f"""
## {TITLE}

Generated by `./run cluster --nodes 3` and `python -m rehearsal.pgpool_failover --page FILE`
on {{day}}, one run each: {{cores}} cores with a load average of {{load:.0f}}, pgpool-II 4.6, PostgreSQL 17.

For {NOBODY_NEW_S:.0f} s of heavy queries the primary accepts no new connections but still commits. Then its
network fails {BLIPS} times for {BLIP_S:.0f} s. If pgpool correctly does not fail over, a power loss follows.

| pgpool settings | unnecessary failover | servers that did not rejoin | outage after power loss |
|---|---|---|---|"""
# Retry until a new client can write, however long the existing ones wait.
NEXT = f"""
until PGCONNECT_TIMEOUT=2 timeout 3 psql '{POOL}' -XAtqc 'insert into written default values'; do
    sleep 0.2
done
"""
# When this server was promoted. Returns no row on the initial primary or on a standby.
PROMOTED = """
select extract(epoch from modification) from pg_ls_waldir()
where name = '00000002.history' and not pg_is_in_recovery()
"""


@dataclass(frozen=True, slots=True)
class Outcome:
    variant: Variant
    promoted_after_s: float | None  # since the disturbance began; None: no promotion
    lost: tuple[str, ...]  # servers that neither write nor stream afterwards
    power_loss_s: float | None  # until the next client could write; None: not tried, or given up


@dataclass(frozen=True, slots=True)
class Peer:
    """Plain PostgreSQL servers whose failover pgpool manages."""

    lab: Lab

    def shell(self, host: str, text: str, *, user: str = "postgres", check: bool = True) -> str:
        words = ("runuser", "-u", user, "--", "sh", "-c", f"cd /; {text}")
        return self.lab.execute(host, *words, check=check, timeout_s=GIVEN_UP_S).strip()

    def ask(self, host: str, statement: str) -> str:
        return self.shell(host, f'psql -p {PORT} -XAtqc "{statement}"', check=False)

    def set_up(self, variant: Variant) -> None:
        key = self.shell(APP, INSTALL, user="root").splitlines()[-1]
        self.shell(APP, f"printf '{variant.checks}\n' >>{HOME}/pgpool.conf")
        for server in SERVERS:
            self.shell(server, LET_IN % key, user="root")
        self.shell(SERVERS[0], PRIMARY)
        for server in SERVERS[1:]:
            self.shell(server, STANDBY % (server, server))
        self.shell(APP, START, user="root")
        wait_for(
            "pgpool to serve",
            lambda: self.shell(APP, f"psql '{POOL}' -XAtqc 'select 1'", check=False),
            60,
        )

    def remove(self) -> None:
        gone = "systemctl stop peer-pgpool; apt-get -qq purge -y pgpool2"
        self.shell(APP, f"({gone}) >/dev/null 2>&1", user="root", check=False)
        for server in SERVERS:
            stop = f"{BIN}/pg_ctl -D {DATA} -m immediate stop; rm -rf {DATA} {HOME}/.ssh"
            self.shell(server, stop, check=False)

    def promoted(self) -> tuple[str, float] | None:
        """Return the promoted server and the time of its promotion, or None."""
        found = ((name, self.ask(name, PROMOTED)) for name in SERVERS)
        return next(((name, float(at)) for name, at in found if at), None)

    def lost(self, primary: str) -> tuple[str, ...]:
        asked = "select application_name from pg_stat_replication where state = 'streaming'"
        serve = {primary, *self.ask(primary, asked).splitlines()}
        return tuple(name for name in SERVERS if name not in serve)


@contextmanager
def standing(lab: Lab, variant: Variant) -> Iterator[Peer]:
    """Set up the servers and pgpool for the duration of the block."""
    peer, setting = Peer(lab), "net.ipv4.tcp_retries2"
    before = {host: peer.shell(host, f"/usr/sbin/sysctl -n {setting}") for host in (APP, *SERVERS)}
    with port_open(lab, SERVERS[0], PORT):  # the nodes share a security group
        peer.remove()
        try:
            for host in before:
                retries = variant.retries if host == APP else 15
                peer.shell(host, f"sysctl -qw {setting}={retries}", user="root")
            peer.set_up(variant)
            yield peer
        finally:
            peer.remove()
            for host, retries_before in before.items():
                peer.shell(host, f"sysctl -qw {setting}={retries_before}", user="root")


def disturb(peer: Peer) -> None:
    """Apply the `no_new_sessions` disturbance to pgpool's primary."""
    first, postmaster = SERVERS[0], f"$(head -n 1 {DATA}/postmaster.pid)"
    peer.shell(first, f"kill -STOP {postmaster}")
    try:
        wait_until(time.time() + NOBODY_NEW_S)
    finally:
        peer.shell(first, f"kill -CONT {postmaster}", check=False)  # it may have been replaced
    for _ in range(BLIPS):
        began = time.time()
        peer.lab.fault("cut", first)
        try:
            wait_until(began + BLIP_S, every_s=0.01)
        finally:
            peer.lab.fault("heal", first)
        wait_until(began + BLIP_S + BETWEEN_BLIPS_S)


def power_loss(peer: Peer) -> float | None:
    """Cut the primary's power, and return the seconds until a client can write, or None on timeout."""
    began = time.time()
    peer.lab.fault("crash", SERVERS[0])
    try:
        peer.shell(APP, NEXT)
        return time.time() - began
    except BuildFailed:
        return None
    finally:
        peer.lab.fault("start", SERVERS[0])
        wait_for("its host", lambda: peer.shell(SERVERS[0], "echo up", check=False) == "up", GIVEN_UP_S)


def try_out(lab: Lab, variant: Variant) -> Outcome:
    with standing(lab, variant) as peer:
        seconds = round(NOBODY_NEW_S + BLIPS * (BLIP_S + BETWEEN_BLIPS_S))
        clients = CLIENTS.format(seconds=seconds)
        peer.shell(APP, f"({clients}) >/dev/null 2>&1 &")
        running = "select count(*) from pg_stat_activity where query like '%generate_series%'"
        wait_for("heavy queries", lambda: int(peer.ask(SERVERS[0], running) or 0) > ANALYSTS, 60)
        began = time.time()
        disturb(peer)
        wait_until(time.time() + SETTLE_S)
        if promoted := peer.promoted():
            primary, at = promoted
            return Outcome(variant, at - began, peer.lost(primary), None)
        return Outcome(variant, None, peer.lost(SERVERS[0]), power_loss(peer))


def row(outcome: Outcome) -> str:
    after_s, loss_s = outcome.promoted_after_s, outcome.power_loss_s
    needless = "none" if after_s is None else f"after {after_s:.0f} s"
    outage = f"over {GIVEN_UP_S:.0f} s" if loss_s is None else f"{loss_s:.0f} s"
    loss = outage if after_s is None else "not tried"
    return f"| {outcome.variant.about} | {needless} | {', '.join(outcome.lost) or 'none'} | {loss} |"


def as_part(outcomes: list[Outcome]) -> str:
    head = PART.format(day=time.strftime("%Y-%m-%d"), cores=os.cpu_count(), load=os.getloadavg()[2])
    return "\n".join((head, *map(row, outcomes)))


@click.command(context_settings=HELP)
@click.option(
    "--page", "file", type=click.Path(path_type=Path, dir_okay=False), help="Update this Markdown page."
)
def main(file: Path | None) -> None:
    """Test pgpool's own failover on the hosts of the running cluster."""
    lab = Lab(CLUSTER_LAB)
    if not lab.is_up():
        raise click.ClickException(f"the lab {lab.name} is not up. HINT: ./run cluster --nodes 3")
    outcomes = []
    try:
        for variant in VARIANTS:
            outcomes.append(try_out(lab, variant))
            click.echo(row(outcomes[-1]))
    except RehearsalError as error:
        raise click.ClickException(str(error)) from error
    if file:
        file.write_text(page.put(file.read_text() if file.exists() else "", TITLE, as_part(outcomes)))


if __name__ == "__main__":
    main()
