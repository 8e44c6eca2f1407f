"""OpenSSH and `primacy` reach a host through a jump host if the endpoint fails."""

from __future__ import annotations

import contextlib
import select
import socket
import subprocess
import sys
import threading
from collections.abc import Iterator
from pathlib import Path

import paramiko
import pytest

from primacy.cli.cluster import inventory
from primacy.cli.cluster.ssh import Direct
from primacy_base.common import processes
from primacy_base.common.wait import wait_until
from primacy_base.inventory import access
from tests.contract.operator.ssh_server import TUNNEL, Server

pytestmark = pytest.mark.needs("ssh")

ENDPOINT = {"id": "eice-1", "dns_name": "eice-1.invalid", "az": "a"}
HANGS = "exec sleep 600"
FAILS = "echo no such endpoint >&2; exit 254"


class JumpHost(Server):
    def check_channel_direct_tcpip_request(self, _id: int, _origin: object, target: tuple[str, int]) -> int:
        threading.Thread(target=self._forward, args=(self._transports[-1], target), daemon=True).start()
        return paramiko.common.OPEN_SUCCEEDED

    def _forward(self, transport: paramiko.Transport, target: tuple[str, int]) -> None:
        channel = transport.accept(30)
        with contextlib.suppress(OSError, EOFError), socket.create_connection(target) as peer:
            other = {channel: peer, peer: channel}
            while data := (source := select.select(other, [], [])[0][0]).recv(32768):
                other[source].sendall(data)


class Site:
    """A node and a NAT instance on loopback, and a released inventory's ProxyCommand."""

    def __init__(self, place: Path) -> None:
        self.place = place
        self.node = Server("db2", place)
        self.nat = JumpHost("nat-b", place)
        self.secrets = place / "Ann's secrets"
        (self.secrets / "ssh").mkdir(parents=True)
        key = paramiko.ECDSAKey.generate()
        key.write_private_key_file(str(self.secrets / "key"))
        self.nat.authorized = key.get_base64()
        (place / "tunnel.py").write_text(TUNNEL)

    def host(self, tunnel: str, avoided: str = "") -> inventory.Host:
        (self.place / "aws").write_text(f"#!/bin/sh\necho $$ >{self.place}/pid\n{tunnel}\n")
        (self.place / "aws").chmod(0o755)
        nat = {
            "instance_id": "i-nat-b",
            "tags": {"primacy:role": "nat"},
            "state": {"name": "running"},
            "public_ip_address": "127.0.0.1",
        }
        settings = {
            "ansible_user": "admin",
            "ansible_ssh_private_key_file": str(self.secrets / "key"),
            "primacy_secrets_dir": str(self.secrets),
            "primacy_ssh_jump_args": f"-F none -p {self.nat.port}",
        }
        released = (
            '-F none -o ProxyCommand="aws ec2-instance-connect open-tunnel --instance-id i-db2"'
            " -o UserKnownHostsFile=/dev/null -o StrictHostKeyChecking=no"
        )
        variables = self.node.variables(self.place) | settings
        variables["ansible_ssh_common_args"] = released
        variables["primacy_tunnel"] = access.tunnel(ENDPOINT, access.jump_options([nat], settings), [avoided])
        return inventory.parse({"db2": variables}).hosts[0]

    def tunnel_has_ended(self) -> bool:
        pid = int((self.place / "pid").read_text())
        return bool(wait_until(lambda: not processes.name(pid), 10, 0.05))


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Site]:
    monkeypatch.setenv("PATH", f"{tmp_path}:/usr/bin:/bin")
    monkeypatch.delenv("SSH_AUTH_SOCK", raising=False)
    built = Site(tmp_path)
    yield built
    built.node.stop()
    built.nat.stop()


def echoed(host: inventory.Host, data: bytes) -> subprocess.CompletedProcess[bytes]:
    argv = ["ssh", *host.ssh_arguments, host.address, "cat"]
    return subprocess.run(argv, input=data, capture_output=True, timeout=30)


def test_a_working_endpoint_needs_no_jump_and_ends_although_it_ignores_the_end_of_its_input(
    site: Site,
) -> None:
    with (site.place / "tunnel.py").open("a") as program:
        program.write("select.select([], [], [])\n")
    host = site.host(f"exec {sys.executable} -IS {site.place}/tunnel.py {site.node.port}")

    assert echoed(host, b"hello").stdout == b"hello"
    assert site.nat.logins == 0
    assert site.tunnel_has_ended()


@pytest.mark.parametrize("tunnel", [HANGS, FAILS], ids=["hangs", "fails"])
def test_openssh_jumps_if_the_endpoint_does_not_answer(site: Site, tunnel: str) -> None:
    data = bytes(range(256)) * 512

    done = echoed(site.host(tunnel), data)

    assert done.stdout == data, done.stderr
    assert site.tunnel_has_ended()


def test_the_commands_jump_too(site: Site) -> None:
    with contextlib.closing(Direct(site.host(HANGS, avoided="a"))) as link:
        link.open(30)

        assert link.start(["echo", "hello"]).makefile().read() == b"hello\n"


def test_a_jump_host_with_a_changed_key_is_rejected_and_both_failures_are_named(site: Site) -> None:
    host = site.host(FAILS)
    assert echoed(host, b"").returncode == 0

    site.nat.key = paramiko.ECDSAKey.generate()
    done = echoed(host, b"")

    assert done.returncode == 255
    assert b"no such endpoint" in done.stderr
    assert b"Host key verification failed" in done.stderr
