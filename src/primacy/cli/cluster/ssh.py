"""A command's own SSH connection, made by fabric with the options that Ansible's ssh would use.

Left to itself, fabric accepts any host key, ignores HostKeyAlias, and does not notice that a ProxyCommand
has ended. So `ssh -G` resolves the options, and fabric is given an open socket and the host's known keys.
"""

from __future__ import annotations

import contextlib
import logging
import os
import re
import shlex
import signal
import socket
import subprocess
import tempfile
import threading
from pathlib import Path

import fabric  # type: ignore[import-untyped]
import paramiko
from paramiko.hostkeys import HostKeyEntry

from primacy.cli.cluster.inventory import Host
from primacy.cli.cluster.keys import Keys, openssh
from primacy.cli.cluster.link import ALIVE_EVERY_S, SILENT_S, Link, Terminal
from primacy.cli.console.errors import HostKeyRejected, Unreachable
from primacy_base.common.wait import deadline

# Kills the process group $0 when its input ends, which happens however this process dies. The AWS CLI's
# tunnel would outlive us: it ignores the end of its own input, and keeps one of the endpoint's connections.
REAPER = 'read -r _; kill -s KILL -- "-$0"'

logging.getLogger("paramiko").addHandler(logging.NullHandler())  # it logs tracebacks for what it also raises


class _RejectUnknown(paramiko.MissingHostKeyPolicy):
    def __init__(self, host: Host) -> None:
        self.host = host

    def missing_host_key(self, client: paramiko.SSHClient, hostname: str, key: paramiko.PKey) -> None:  # noqa: ARG002
        raise HostKeyRejected(
            self.host.name,
            f"the host key of {hostname} is not in the inventory's known_hosts file",
            f"Ansible records it when it first connects: ansible {self.host.name} -i INVENTORY -m ping",
        )


class Direct(Link):
    """A connection that ends with the command."""

    broken = (paramiko.SSHException, *Link.broken)

    def __init__(self, host: Host) -> None:
        super().__init__(host)
        self._socket: socket.socket | None = None
        self._proxy: subprocess.Popen[bytes] | None = None
        self._reaper: subprocess.Popen[bytes] | None = None
        self._proxy_errors = tempfile.TemporaryFile()  # noqa: SIM115  # closed by `open`
        self._transport: paramiko.Transport | None = None

    @property
    def is_open(self) -> bool:
        return not self.closed.is_set() and self._transport is not None and self._transport.is_active()

    def open(self, timeout_s: float) -> None:
        failures: tuple[type[Exception], ...] = (*self.broken, ValueError, Unreachable)
        try:
            with deadline(timeout_s, self.close):
                self._log_in(timeout_s)
        except failures as error:
            failure = self._explain(error, timeout_s)
            self.close()
            raise failure from None
        finally:
            self._proxy_errors.close()
        threading.Thread(target=self._watch, daemon=True).start()

    def _execute(self, command: bytes, terminal: Terminal | None) -> paramiko.Channel:
        assert self._transport is not None
        try:
            channel = self._transport.open_session(timeout=SILENT_S)
            if terminal:
                channel.get_pty(*terminal)
        except self.broken as error:
            why = str(error) or "the connection was lost"
            raise Unreachable(self.host.name, f"could not open an SSH session: {why}") from None
        channel.exec_command(command)
        return channel

    def close(self) -> None:
        """End the connection and its ProxyCommand, which wakes every thread that waits for the host."""
        self.closed.set()
        if self._socket:
            with contextlib.suppress(OSError):
                self._socket.shutdown(socket.SHUT_RDWR)
        if self._transport:
            self._transport.close()
        reaper, self._reaper = self._reaper, None
        if reaper:  # first, so that it cannot kill a group whose ID has been reused
            with reaper:
                reaper.kill()
        proxy, self._proxy = self._proxy, None
        if proxy:
            with contextlib.suppress(OSError):
                os.killpg(proxy.pid, signal.SIGKILL)
            proxy.wait()

    def _log_in(self, timeout_s: float) -> None:
        options = _options(self.host)
        address, port, user = options["hostname"][0], int(options["port"][0]), options["user"][0]
        alias = options.get("hostkeyalias", [""])[0]
        self._socket = self._dial(options, timeout_s)
        if self.closed.is_set():
            raise TimeoutError
        connection = fabric.Connection(
            alias or address,
            user=user,
            port=22 if alias else port,  # only names the key: OpenSSH adds no port to an alias
            config=fabric.Config(overrides={"load_ssh_configs": False}, lazy=True),
            connect_kwargs={
                "sock": self._socket,
                "auth_strategy": Keys(options, timeout_s),
                "banner_timeout": timeout_s + 1,
            },
        )
        if options["stricthostkeychecking"][0] not in ("false", "no", "off"):
            name = alias or (address if port == 22 else f"[{address}]:{port}")
            connection.client.set_missing_host_key_policy(_RejectUnknown(self.host))
            for key in _known_keys(name, options):
                connection.client.get_host_keys().add(name, key.get_name(), key)
        connection.open()
        self._transport = connection.transport

    def _dial(self, options: dict[str, list[str]], timeout_s: float) -> socket.socket:
        tokens = {"h": options["hostname"][0], "p": options["port"][0], "r": options["user"][0], "%": "%"}
        tokens |= {"n": self.host.address, "k": options.get("hostkeyalias", [self.host.address])[0]}
        command = options.get("proxycommand", [""])[0]
        if jumps := options.get("proxyjump"):
            before, _, last = jumps[0].rpartition(",")
            hops = ["-J", before] if before else []
            command = shlex.join(["ssh", *hops, "-W", "[%h]:%p", f"ssh://{last}"])
        if not command:
            direct = socket.create_connection((tokens["h"], int(tokens["p"])), timeout_s)
            direct.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            return direct
        command = re.sub("%(.)", lambda token: tokens.get(token[1], token[0]), command)
        ours, theirs = socket.socketpair()
        with theirs:
            self._proxy = proxy = subprocess.Popen(
                ["/bin/sh", "-c", f"exec {command}"],
                stdin=theirs.fileno(),
                stdout=theirs.fileno(),
                stderr=self._proxy_errors,
                start_new_session=True,  # Ctrl-C must not end the tunnel before the command
            )
        self._reaper = subprocess.Popen(
            ["/bin/sh", "-c", REAPER, str(proxy.pid)],
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            start_new_session=True,
        )
        return ours

    def _explain(self, error: Exception, timeout_s: float) -> Unreachable:
        name = self.host.name
        if isinstance(error, Unreachable):
            return error
        if isinstance(error, paramiko.BadHostKeyException):
            return HostKeyRejected(
                name,
                f"the host key of {error.hostname} differs from the one in the inventory's known_hosts file",
                f"Find out why. If you replaced the key: ssh-keygen -R {error.hostname} -f KNOWN_HOSTS",
            )
        if self.host.is_off or self.closed.is_set() or isinstance(error, TimeoutError):
            return self._silent(timeout_s)
        self._proxy_errors.seek(0)
        stderr = " ".join(self._proxy_errors.read(1000).decode(errors="replace").split())
        if stderr and not isinstance(error, paramiko.AuthenticationException):
            return Unreachable(name, f"the ProxyCommand failed: {stderr}")
        arguments = self.host.ssh_arguments
        if "-i" in arguments and not Path(key := arguments[arguments.index("-i") + 1]).is_file():
            return Unreachable(
                name,
                f"SSH failed, and the private key {key} does not exist",
                "Copy the cluster's secrets directory here, or name it in PRIMACY_SECRETS_DIR.",
            )
        return Unreachable(
            name,
            f"SSH failed: {error}",
            "Check that the instance is running, and the inventory's ansible_user and private key file."
            " If only this node is silent, `primacy status` shows what the others know of it.",
        )

    def _watch(self) -> None:
        assert self._transport is not None
        while not self.closed.wait(ALIVE_EVERY_S) and self._transport.is_active():
            with deadline(SILENT_S, self.close), contextlib.suppress(*self.broken):
                self._transport.global_request("keepalive@openssh.com", wait=True)
        self.close()


def _options(host: Host) -> dict[str, list[str]]:
    done = openssh("ssh", "-G", *host.ssh_arguments, "--", host.address)
    if done.returncode:
        why = f"ssh rejects the inventory's options: {done.stderr.strip()}"
        raise Unreachable(host.name, why, "Correct ansible_ssh_common_args.")
    options: dict[str, list[str]] = {}
    for line in done.stdout.splitlines():
        name, _, value = line.partition(" ")
        options.setdefault(name, []).append(value)
    return options


def _known_keys(name: str, options: dict[str, list[str]]) -> list[paramiko.PKey]:
    """Return the keys recorded for `name`. ssh-keygen understands hashed names and patterns."""
    lines: list[str] = []
    for file in " ".join(options["userknownhostsfile"] + options["globalknownhostsfile"]).split():
        if (path := Path(file).expanduser()).is_file():
            lines += openssh("ssh-keygen", "-F", name, "-f", str(path)).stdout.splitlines()
    revoked = {line.split()[3] for line in lines if line.startswith("@revoked")}
    entries = [HostKeyEntry.from_line(line) for line in lines if not line.startswith(("#", "@"))]
    return [entry.key for entry in entries if entry and entry.key.get_base64() not in revoked]
