"""A Patroni cluster on hosts of its own, as its owners would set it up: passwords, TLS and pg_hba.conf."""

from __future__ import annotations

import json
import shlex
import tempfile
from pathlib import Path

from ec2_lab.image.recipe import POSTGRES
from rehearsal import aws
from rehearsal.cluster import Cluster
from rehearsal.peers import patroni
from rehearsal.peers.patroni import HOME, PORT, Patroni
from rehearsal.waiting import wait_for
from tests.support.certificates import Authority

HOSTS = ("pg1", "pg2")
PASSWORDS = {"postgres": "the superuser's", "replicator": "patronis-own", "app": "applications-own"}
INSTALL = f"""
install -d /etc/postgresql-common
echo 'create_main_cluster = false' >/etc/postgresql-common/createcluster.conf
apt-get -q update
apt-get -q -y --no-install-recommends install postgresql-{POSTGRES}
install -d -o postgres -g postgres /srv/postgresql
printf '#!/bin/sh\\nexec {patroni.PYTHON} {HOME}/ctl.py -c {HOME}/patroni.yml "$@"\\n' \\
  >/usr/local/bin/patronictl
chmod 755 /usr/local/bin/patronictl
"""
CTL = "from patroni.ctl import ctl\nctl()\n"


def launch(cluster: Cluster, debian: int = 0) -> dict[str, str]:
    """Start the hosts in a security group that is open to the VPC, with that release's Patroni or PyPI's."""
    lab, ec2 = cluster.lab, aws.client(cluster.lab)
    found = ec2.describe_instances(InstanceIds=[lab.instance_id(cluster.app)])
    app = found["Reservations"][0]["Instances"][0]
    group = ec2.create_security_group(GroupName="patroni", Description="The source", VpcId=app["VpcId"])
    rule = {"IpProtocol": "-1", "IpRanges": [{"CidrIp": "10.0.0.0/16"}]}
    ec2.authorize_security_group_ingress(GroupId=group["GroupId"], IpPermissions=[rule])
    for name in HOSTS:
        ec2.run_instances(
            ImageId=app["ImageId"],
            MinCount=1,
            MaxCount=1,
            SubnetId=app["SubnetId"],
            SecurityGroupIds=[group["GroupId"]],
            TagSpecifications=[{"ResourceType": "instance", "Tags": [{"Key": "Name", "Value": name}]}],
        )
    wait_for("the source's hosts", lambda: len(lab.running("pg")) == len(HOSTS), 180)
    for name in HOSTS:
        lab.execute(name, "systemctl", "is-system-running", "--wait", check=False, timeout_s=180)
        lab.execute(name, "env", "DEBIAN_FRONTEND=noninteractive", "sh", "-ec", INSTALL, timeout_s=600)
        patroni.copy_programs(lab, name, debian)
        _write(cluster, name, "ctl.py", CTL)
    return addresses(cluster)


def addresses(cluster: Cluster) -> dict[str, str]:
    return {host["name"]: host["private_ip"] for host in cluster.lab.hosts() if host["name"] in HOSTS}


def start(cluster: Cluster, authority_file: Path, parameters: dict | None = None) -> Patroni:
    """Start Patroni in synchronous mode with its default timings, and write its CA's certificate."""
    at = addresses(cluster)
    with tempfile.TemporaryDirectory() as place:
        authority = Authority(Path(place))
        for name, address in at.items():
            certificate, key = authority.certificate(name, address)
            _write(cluster, name, "server.crt", certificate.read_text())
            _write(cluster, name, "server.key", key.read_text())
        authority_file.write_text((Path(place) / "ca.crt").read_text())

    source = patroni.start_on(cluster, at, lambda name: _configuration(name, at, parameters or {}))
    leader = source.healthy_leader()
    source.query(leader, f"CREATE ROLE app LOGIN PASSWORD '{PASSWORDS['app']}'")
    source.query(leader, "CREATE DATABASE app OWNER app")
    source.query(leader, "ALTER SYSTEM SET archive_command = '/bin/false'")
    return source


def _configuration(name: str, at: dict[str, str], parameters: dict) -> dict:
    plain = patroni.configuration(name, at, "defaults")
    own = plain["postgresql"]
    del own["pg_hba"]
    own["parameters"] |= {
        "ssl": "on",
        "ssl_cert_file": f"{HOME}/server.crt",
        "ssl_key_file": f"{HOME}/server.key",
    }
    for login in own["authentication"].values():
        login["password"] = PASSWORDS[login["username"]]
    plain["bootstrap"]["dcs"]["postgresql"] |= {"pg_hba": hba(at), "parameters": parameters}
    plain["bootstrap"]["initdb"].append({"locale": "C.UTF-8"})
    return plain


def hba(at: dict[str, str]) -> list[str]:
    return [
        *(f"host {what} all 127.0.0.1/32 trust" for what in ("all", "replication")),
        *(f"hostssl replication replicator {address}/32 scram-sha-256" for address in at.values()),
        "hostssl all postgres,app 10.0.0.0/16 scram-sha-256",
    ]


def run(source: Patroni, command: str) -> str:
    """Paste a command into a shell on a host of the source."""
    return source.cluster.lab.execute(HOSTS[0], "sh", "-c", command, timeout_s=300)


def admit(source: Patroni, lines: list[str]) -> None:
    """Put these lines first in pg_hba.conf."""
    rules = json.dumps([*lines, *hba(dict(source.addresses))])
    run(source, f"patronictl edit-config --force --set {shlex.quote(f'postgresql.pg_hba={rules}')}")


def conninfo(source: Patroni, vip: str) -> str:
    """Return the application's connection string, with both sides."""
    hosts = ",".join((*source.addresses.values(), vip))
    ports = ",".join((*[str(PORT)] * len(HOSTS), "5432"))
    return (
        f"host={hosts} port={ports} user=app password={PASSWORDS['app']} dbname=app sslmode=require"
        " target_session_attrs=read-write connect_timeout=2 keepalives_idle=1 keepalives_interval=1"
        " keepalives_count=2 tcp_user_timeout=3000"
    )


def _write(cluster: Cluster, host: str, name: str, text: str) -> None:
    script = 'printf %s "$1" | install -m 600 -o postgres /dev/stdin "$0"'
    cluster.lab.execute(host, "sh", "-c", script, f"{HOME}/{name}", text)
