"""Three instances in the lab's API, each with an SSH server that follows its launch key and user data.

All of a host's files are in its own directory. `failoverctl` is a script.
"""

from __future__ import annotations

import json
import os
import shlex
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import boto3
import paramiko
import pytest
from click.testing import CliRunner

from ec2_lab.hosts.seed import BOOT_HOOK
from primacy.cli.cluster import inventory
from primacy.cli.hosts import restart
from primacy.cli.hosts.ssh_key import delivery
from primacy.cli.main import main
from primacy.controller import aws, lock_keeper, power, read_cluster, retire_lease
from primacy_base.common.ownership import tag_of
from tests.contract.provisioning.governed import REGION, ZONE, Account
from tests.contract.provisioning.locked_region import TABLE, region_with_table
from tests.unit.roles.region import Region

from .ssh_server import Server

ROLES = {"db1": "db", "db2": "db", "nat-a": "nat"}
# The node that is asked for the switchover takes over, unless the file `refuses` exists.
FAILOVERCTL = """cd {folder}
case "$*" in switchover*--yes*)
    rm refuses 2>/dev/null && echo '{{"error": "PeerRefused", "message": "not yet", "remedy": ""}}' && exit 1
    cp status-{node} status
esac
cat status"""
SESSION = boto3.session.Session("AKIACONTROLLER", "x", region_name=REGION)  # one, because it loads slowly


class Killed(BaseException):
    """Stands for SIGKILL: nothing handles it."""


def _status(holder: str, standby: str = "streaming", **changes: object) -> str:
    """Return the agents' status, which also serves as their answer to any other command."""
    members = [{"name": name, "state": "running" if name == holder else standby} for name in ("db1", "db2")]
    status = {
        "holder": holder,
        "epoch": 1,
        "paused": False,
        "members": members,
        "sync": None,
        "mode": "async",
        "endpoints": [{"name": "writer", "target": holder}],
        "fencing": {"fenced": []},
        "possible": True,
    }
    return json.dumps(status | changes)


class Instance(Server):
    def __init__(self, name: str, folder: Path) -> None:
        super().__init__(name, folder)
        self.keys_file = self.programs / "admin.keys"
        self.install("systemctl", "true")
        self.install("sync", "true")
        self.install("nft", "echo masquerade")
        self.install("cat", 'case $1 in */ip_forward) echo 1 ;; *) exec /bin/cat "$@" ;; esac')
        self.install("failoverctl", FAILOVERCTL.format(folder=folder, node=name))
        (folder / f"status-{name}").write_text(_status(name))

    def check_auth_publickey(self, _username: str, key: paramiko.PKey) -> int:
        is_known = any(key.get_base64() in file.read_text() for file in self.programs.glob("admin*.keys"))
        return paramiko.common.AUTH_SUCCESSFUL if is_known else paramiko.common.AUTH_FAILED

    def boot(self, spec: Any) -> None:
        if not self.keys_file.exists():
            self.keys_file.write_text(f"{spec.authorized_key}\n")
            (self.programs / "root.keys").write_text(f'command="exit 142" {spec.authorized_key}\n')
        if spec.user_data.startswith(BOOT_HOOK):
            environment = {"PATH": str(self.programs)}
            subprocess.run(["/bin/sh"], input=spec.user_data, cwd=self.programs, env=environment, check=True)


class Fleet:
    """The cluster `shop`, whose primary is db1."""

    def __init__(self, region: Region) -> None:
        self.lab = region.lab
        self.folder = region.place
        self.account = Account(region.lab)
        self.ec2 = self.account.ec2
        self.dynamodb = region.lab.client("dynamodb")
        self.servers = {name: Instance(name, self.folder) for name in ROLES}
        self.ids: dict[str, str] = {}
        self.silent: set[str] = set()  # SSH does not reach them
        self.secrets = self.folder / "secrets"
        self.secrets.mkdir()
        (self.folder / "ssh").rename(self.secrets / "ssh")
        (self.folder / "known_hosts").write_text(
            "".join(one.known_hosts_line() for one in self.servers.values())
        )
        self.settings: dict[str, Any] = {
            "primacy_cluster": "shop",
            "primacy_region": REGION,
            "primacy_azs": [ZONE],
            "primacy_node_count": 2,
            "primacy_app_host": False,
            "primacy_egress": "nat-instances",
        }

    @property
    def key_file(self) -> Path:
        return self.secrets / "ssh/id_ed25519"

    def launch(self) -> None:
        """Launch what is missing, as site.yml does."""
        self.account.machines(
            public_key=self.key_file.with_suffix(".pub").read_text(),
            machines=[{"name": name, "role": role, "az": ZONE} for name, role in ROLES.items()],
            types=dict.fromkeys(ROLES.values(), "t3.small"),
            groups=dict.fromkeys(ROLES.values(), self.account.wish.groups["db"]),
            subnets={f"{kind}-{ZONE}": self.lab.subnet for kind in ("private", "public")},
        )
        self.ids = {
            tag_of(one, "Name"): one["InstanceId"] for one in read_cluster.instances(self.ec2, "shop")
        }

    def switch(self, name: str, state: str) -> None:
        verb = {"running": "start", "stopped": "stop", "terminated": "terminate"}[state]
        getattr(self.ec2, f"{verb}_instances")(InstanceIds=[self.ids[name]])
        self.lab.until_state(self.ids[name], state)
        if state == "terminated":
            self.servers[name].keys_file.unlink()

    def state(self, name: str) -> str:
        return self.lab.state(self.ids[name])

    def stops(self) -> list[str]:
        names = {instance_id: name for name, instance_id in self.ids.items()}
        return [names[call["InstanceId.1"]] for call in self.account.calls("StopInstances")]

    def set_status(self, holder: str = "db1", standby: str = "streaming", **changes: object) -> None:
        (self.folder / "status").write_text(_status(holder, standby, **changes))
        self.write_lease()

    def write_lease(self) -> None:
        holder = json.loads((self.folder / "status").read_text())["holder"]
        lease = {"cluster": "shop", "item": "lease", "holder_name": holder}
        self.dynamodb.put_item(TableName=TABLE, Item={name: {"S": text} for name, text in lease.items()})

    def variables(self) -> dict[str, dict[str, Any]]:
        return {name: self._variables(name) for name in ROLES if self.state(name) != "terminated"}

    def _variables(self, name: str) -> dict[str, Any]:
        options = [
            f"UserKnownHostsFile={self.folder}/known_hosts",
            f"HostKeyAlias=i-{name}",
            "IdentityFile=none",
        ]
        options += ["ProxyCommand=false"] if name in self.silent else []
        return self.settings | {
            "group_names": [ROLES[name]],
            "primacy_secrets_dir": str(self.secrets),
            "primacy_instance": {"id": self.ids[name]},
            "ec2_state": {"name": self.state(name)},
            "ansible_host": "127.0.0.1",
            "ansible_port": self.servers[name].port,
            "ansible_user": "admin",
            "ansible_ssh_private_key_file": str(self.key_file),
            "ansible_ssh_common_args": shlex.join(["-F", "none", *(f"-o{option}" for option in options)]),
        }

    def primacy(self, *words: str, error: str = "") -> str:
        done = CliRunner().invoke(main, words, catch_exceptions=False)
        assert (done.exit_code, f"Error: {error}:" in done.stderr) == (bool(error), bool(error)), done.output
        return done.output


@pytest.fixture
def fleet(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Fleet]:
    with region_with_table(tmp_path) as region:
        made = Fleet(region)
        _use_only(region, monkeypatch)
        monkeypatch.setattr(inventory, "read", lambda _: inventory.parse(made.variables()))
        monkeypatch.setattr(delivery, "KEYS_FILE", "{user}.keys")
        monkeypatch.setattr(delivery, "MARKER", "markers/{id}")
        monkeypatch.setattr(lock_keeper, "keep", lambda *_: None)
        monkeypatch.setattr(power, "POLL_S", 0.2)
        monkeypatch.setattr(restart, "POLL_S", 0.2)
        boot = region.lab.machines.boot
        read = retire_lease.read

        def boot_server(spec: Any, *more: Any) -> None:
            made.servers[spec.name].boot(spec)
            boot(spec, *more)

        def read_lease(*arguments: Any) -> Any:
            made.write_lease()  # which a switchover has changed
            return read(*arguments)

        monkeypatch.setattr(region.lab.machines, "boot", boot_server)
        monkeypatch.setattr(retire_lease, "read", read_lease)
        made.account.roles()
        made.launch()
        made.set_status()
        yield made
        for server in made.servers.values():
            server.stop()


def _use_only(region: Region, monkeypatch: pytest.MonkeyPatch) -> None:
    environment = region.environment() | {"XDG_CACHE_HOME": str(region.place / "cache"), "SSH_AUTH_SOCK": ""}
    for name in set(os.environ) - set(environment):
        monkeypatch.delenv(name)
    for name, value in environment.items():
        monkeypatch.setenv(name, value)
    monkeypatch.setattr(boto3, "DEFAULT_SESSION", SESSION)
    monkeypatch.setattr(aws, "session", lambda _region: SESSION)
