"""What uses the cluster: the program of shop.py with its IAM role and tables, and a logical subscriber."""

from __future__ import annotations

import contextlib
import json
from pathlib import Path
from typing import Any

from ec2_lab.api import ACCOUNT
from ec2_lab.image.recipe import POSTGRES
from ec2_lab.model import API_ADDRESS
from rehearsal.aws import client
from rehearsal.cluster import ROOT, Cluster
from rehearsal.everything import APPLICATION_ROLE
from rehearsal.pair import name_of
from rehearsal.waiting import wait_for

from .team import COMMAND_S, sql

PROGRAM, COMMITS = "/opt/shop/shop.py", "/var/lib/shop/commits"
TABLESPACE = "/srv/postgresql/fast"
TABLE = "CREATE TABLE IF NOT EXISTS orders (id bigint PRIMARY KEY, way text, note text)"
UNIT = """
[Service]
ExecStart={command}
StateDirectory=shop
Restart=always
[Install]
WantedBy=multi-user.target
"""


def on_host(cluster: Cluster, *argv: str, check: bool = True) -> str:
    return cluster.lab.execute(cluster.app, *argv, timeout_s=COMMAND_S, check=check).strip()


def make_tablespace_directories(cluster: Cluster) -> None:
    for node in (*cluster.lab.running("db"), *cluster.lab.running("read")):
        cluster.lab.execute(
            node, "install", "-d", "-o", "postgres", "-g", "postgres", "-m", "0700", TABLESPACE
        )


def create_tables(cluster: Cluster) -> None:
    if not sql(cluster, "SELECT 1 FROM pg_tablespace WHERE spcname = 'fast'"):
        sql(cluster, f"CREATE TABLESPACE fast OWNER app LOCATION '{TABLESPACE}'")
    sql(
        cluster,
        "SET ROLE app",
        f"{TABLE} TABLESPACE fast",
        "CREATE INDEX IF NOT EXISTS orders_note ON orders USING gin (note gin_trgm_ops)",
        "CREATE TABLE IF NOT EXISTS imported (n int)",
        "GRANT SELECT ON orders TO cdc, orders",
        "DROP PUBLICATION IF EXISTS orders; CREATE PUBLICATION orders FOR TABLE orders",
    )


def give_role(cluster: Cluster) -> None:
    """Let the application's host read its secrets and ask for tokens, as the manual says."""
    iam, name = client(cluster.lab, "iam"), name_of(cluster)
    with contextlib.suppress(iam.exceptions.EntityAlreadyExistsException):  # the other region's host has it
        trust = (ROOT / "roles/provision/files/assume-role.json").read_text()
        iam.create_role(RoleName=APPLICATION_ROLE, AssumeRolePolicyDocument=trust)
        iam.create_instance_profile(InstanceProfileName=APPLICATION_ROLE)
        iam.add_role_to_instance_profile(InstanceProfileName=APPLICATION_ROLE, RoleName=APPLICATION_ROLE)
    tokens = {"Effect": "Allow", "Action": "sts:GetWebIdentityToken", "Resource": "*"}
    document = json.dumps({"Version": "2012-10-17", "Statement": [tokens]})
    iam.put_role_policy(RoleName=APPLICATION_ROLE, PolicyName="tokens", PolicyDocument=document)
    for role in ("app", "billing", "cdc"):
        policy = f"arn:aws:iam::{ACCOUNT}:policy/primacy/{name}/primacy-{name}.{role}"
        iam.attach_role_policy(RoleName=APPLICATION_ROLE, PolicyArn=policy)
    client(cluster.lab, "ec2").associate_iam_instance_profile(
        InstanceId=cluster.lab.instance_id(cluster.app), IamInstanceProfile={"Name": APPLICATION_ROLE}
    )


def install(cluster: Cluster) -> None:
    on_host(cluster, "apt-get", "install", "-y", "--no-install-recommends", "python3-venv")
    on_host(cluster, "python3", "-m", "venv", "--system-site-packages", "/opt/shop")
    on_host(cluster, "/opt/shop/bin/pip", "install", "--no-index", "--find-links=/srv/mirror/wheels", "boto3")
    _write(cluster, PROGRAM, Path(__file__).with_name("shop.py").read_text())
    _start_service(cluster, "shop", " ".join(_command(cluster, "write")))


def _write(cluster: Cluster, path: str, text: str) -> None:
    on_host(cluster, "sh", "-c", 'printf %s "$1" >"$2"', "-", text, path)


def _start_service(cluster: Cluster, name: str, command: str) -> None:
    _write(cluster, f"/etc/systemd/system/{name}.service", UNIT.format(command=command))
    on_host(cluster, "systemctl", "enable", "--now", name)


def _command(cluster: Cluster, verb: str) -> list[str]:
    aws = (f"AWS_ENDPOINT_URL=http://{API_ADDRESS}", f"AWS_DEFAULT_REGION={cluster.lab.region}")
    return ["/usr/bin/env", *aws, "/opt/shop/bin/python", PROGRAM, verb, name_of(cluster)]


def call(cluster: Cluster, *requests: tuple[str, list[Any]]) -> list[Any]:
    """Run functions of shop.py on the cluster's application host."""
    return list(json.loads(on_host(cluster, *_command(cluster, "call"), json.dumps(requests))))


def secret(cluster: Cluster, role: str) -> dict[str, Any]:
    return dict(call(cluster, ("secret", [role]))[0])


def commits(cluster: Cluster, check: bool = True) -> dict[int, str]:
    """Return the way of each acknowledged order, by its ID: the time of its INSERT in nanoseconds."""
    log = on_host(cluster, "sh", "-c", 'test ! -e "$0" || cat "$0"', COMMITS, check=check)
    lines = (line.split() for line in log.splitlines())
    return {int(line[0]): line[1] for line in lines if len(line) == 2}


def ways_since(cluster: Cluster, since_ns: float) -> set[str]:
    """Return the ways by which the application has written since then."""
    return {way for order, way in commits(cluster, check=False).items() if order > since_ns}


def install_subscriber(cluster: Cluster) -> None:
    """Start a server in a unit of its own, because Debian's units are masked on the cluster's hosts."""
    on_host(cluster, "apt-get", "install", "-y", "--no-install-recommends", f"postgresql-{POSTGRES}")
    create = f"test -d /etc/postgresql/{POSTGRES}/reports || pg_createcluster {POSTGRES} reports --port=5440"
    on_host(cluster, "sh", "-c", create)
    start = f"/usr/bin/pg_ctlcluster --skip-systemctl-redirect --foreground {POSTGRES} reports start"
    _start_service(cluster, "subscriber", start)
    wait_for(
        "the subscriber", lambda: "accepting" in on_host(cluster, "pg_isready", "-p5440", check=False), 120, 2
    )


def on_subscriber(cluster: Cluster, *statements: str) -> str:
    commands = [f"--command={statement}" for statement in statements]
    psql = ("psql", "-h", "/run/postgresql", "-p", "5440", "-XAtq", "-v", "ON_ERROR_STOP=1", *commands)
    return on_host(cluster, "runuser", "-u", "postgres", "--", *psql)


def subscribe(cluster: Cluster, slot: str) -> None:
    """Subscribe from the start, as the manual asks after a restore and after going back."""
    if on_subscriber(cluster, "SELECT subname FROM pg_subscription"):
        alter = "ALTER SUBSCRIPTION orders"
        on_subscriber(
            cluster, f"{alter} DISABLE", f"{alter} SET (slot_name = NONE)", "DROP SUBSCRIPTION orders"
        )
    login = secret(cluster, "cdc")
    address = f"host={login['host']} dbname=app user=cdc password={login['password']} sslmode=require"
    on_subscriber(
        cluster,
        TABLE,
        "TRUNCATE orders",
        f"CREATE SUBSCRIPTION orders CONNECTION '{address} connect_timeout=20' PUBLICATION orders"
        f" WITH (failover, slot_name = {slot})",
    )
