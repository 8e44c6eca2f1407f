"""A wrapper around the `ec2-lab` command."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import IO, Any

from ec2_lab import control, daemon, enter
from ec2_lab.errors import LabError
from ec2_lab.hosts.cgroups import HostCgroup
from ec2_lab.image.recipe import POSTGRES
from ec2_lab.model import REGIONS, LabPaths, host_name
from rehearsal.errors import BuildFailed, CommandFailed, LabGone

EC2_LAB = str(Path(sys.executable).parent / "ec2-lab")
KEPT_CHARACTERS = 800  # at each end of an error's output


def _shortened(errors: str) -> str:
    """Return both ends of a long output: psql names the cause first, and a traceback names it last."""
    text = errors.strip()
    if len(text) <= 2 * KEPT_CHARACTERS:
        return text
    return f"{text[:KEPT_CHARACTERS]}\n…\n{text[-KEPT_CHARACTERS:]}"


@dataclass(frozen=True, slots=True)
class Lab:
    """One region of a lab. Its hosts are named as in their inventory, without the region."""

    name: str
    region: str = REGIONS[0]

    @property
    def own_inventory(self) -> Path:
        """The path of an optional inventory that is frozen and removed with the lab."""
        return LabPaths(self.name).disks / f"inventory-{self.region}"

    @property
    def inventory(self) -> str:
        if self.own_inventory.is_dir():
            return str(self.own_inventory)
        return "inventory/lab" if self.region == REGIONS[0] else "inventory/lab-partner"

    @property
    def secrets(self) -> Path:
        return LabPaths(self.name).disks / (
            "secrets" if self.region == REGIONS[0] else f"secrets-{self.region}"
        )

    def named(self, host: str) -> str:
        """Return the name by which `ec2-lab` knows a host. Instance IDs and addresses need no region."""
        return host if host.startswith("i-") or host[0].isdigit() else host_name(self.region, host)

    def command(self, *words: str) -> list[str]:
        return [EC2_LAB, "--lab", self.name, *words]

    def call(self, *words: str, timeout_s: float = 120, check: bool = True) -> str:
        """Run one command and return its standard output. Raises BuildFailed if it fails."""
        return self._run(self.command(*words), words, timeout_s, check)

    def _run(self, command: list[str], words: tuple[str, ...], timeout_s: float, check: bool) -> str:
        try:
            done = subprocess.run(
                command,
                capture_output=True,
                text=True,
                timeout=timeout_s,
                stdin=subprocess.DEVNULL,
            )
        except subprocess.TimeoutExpired as late:
            raise BuildFailed(
                f"ec2-lab {' '.join(words[:5])} did not finish within {timeout_s:g} s",
                hint="Check the host with ./run lab status. The command may still be running there.",
            ) from late
        if check and done.returncode:
            raise CommandFailed(
                f"ec2-lab {' '.join(words[:3])} exited with {done.returncode}: {_shortened(done.stderr)}",
                hint="Check ./run lab status, and the lab's log under /run/ec2-lab.",
            )
        return done.stdout

    def up(self, say: IO[str], postgres: int = 0, pgdg: bool = False) -> None:
        """Start the lab with a host image for this PostgreSQL version, writing progress to `say`."""
        words = ("up", "--postgres", str(postgres or POSTGRES), *(["--pgdg"] if pgdg else []))
        done = subprocess.run(self.command(*words), stdout=say, stderr=say)
        if done.returncode:
            raise BuildFailed(f"ec2-lab up exited with {done.returncode}", hint="See its output above.")

    def down(self) -> None:
        self.call("down", timeout_s=180)

    def is_up(self) -> bool:
        try:
            self._ask("/status")
        except BuildFailed:
            return False
        return True

    def _ask(self, path: str, order: dict[str, object] | None = None) -> Any:
        """Call the lab daemon directly: on a busy machine, starting `ec2-lab` takes seconds."""
        try:
            return control.call(LabPaths(self.name), path, order)
        except LabError as error:
            is_gone = isinstance(error.__cause__, FileNotFoundError | ConnectionRefusedError)  # not just busy
            kind = LabGone if is_gone else BuildFailed
            raise kind(f"lab {self.name}: {error.args[0]}", hint=error.hint) from error

    def hosts(self) -> list[dict[str, str]]:
        found: list[dict[str, str]] = self._ask("/hosts")
        ours = (host for host in found if host["az"].startswith(self.region))
        return [host | {"name": host["name"].removeprefix(f"{self.region}.")} for host in ours]

    def history(self, count: int = 1000) -> list[dict[str, Any]]:
        """Return the most recent API calls, oldest first."""
        found: list[dict[str, Any]] = self._ask(f"/history?count={count}")
        return found

    def running(self, prefix: str) -> list[str]:
        """Return the sorted names of the running hosts that start with `prefix`."""
        return sorted(
            h["name"] for h in self.hosts() if h["name"].startswith(prefix) and h["state"] == "running"
        )

    def instance_id(self, host: str) -> str:
        return next(h["id"] for h in self.hosts() if h["name"] == host)

    def network_of(self, host: str) -> str:
        """Return the path of the host's network namespace, in which this machine's programs can run."""
        return f"/proc/{HostCgroup(LabPaths(self.name), self.instance_id(host)).init_pid()}/ns/net"

    def execute(self, host: str, *argv: str, timeout_s: float = 30, check: bool = True) -> str:
        """Run a command on `host` like `ec2-lab exec`, whose startup would cost a poller half a core."""
        host = self.named(host)
        words = ("exec", host, "--", *argv)
        try:
            command = enter.command_in(LabPaths(self.name), host, argv)
        except (LabError, OSError):
            command = self.command(*words)  # ec2-lab reports the reason
        return self._run(command, words, timeout_s, check)

    def processes(self, host: str, *criteria: str) -> list[int]:
        """Return the IDs that `pgrep` finds on `host`. Unlike a failure, finding none is no error."""
        # The shell prints its own ID first, because its command line may match too.
        script = 'echo $$; pgrep "$@" || test $? -eq 1'
        shell, *found = self.execute(host, "sh", "-c", script, "sh", *criteria).split()
        return [int(pid) for pid in found if pid != shell]

    def fault(self, verb: str, *words: str) -> None:
        """Inject a fault, as in `fault("crash", "db1")` or `fault("api", "slow", "2")`."""
        if verb == "cut":
            peer = self.named(words[words.index("--from") + 1]) if "--from" in words else None
            cut = {"host": self.named(words[0]), "peer": peer, "one_way": "--one-way" in words}
            self._ask("/fault", {"verb": verb, **cut})
        elif verb in control.HOST_VERBS:
            (host,) = words
            self._ask("/fault", {"verb": verb, "host": self.named(host)})
        elif verb == "loss":
            share, *hosts = words
            self.call("fault", verb, share, *map(self.named, hosts))
        elif verb in control.PARTIAL_VERBS:
            host, *options = words
            self.call("fault", verb, self.named(host), *options)
        else:
            self.call("fault", verb, *words)

    def environment(self) -> dict[str, str]:
        """Return our environment plus the exports of `ec2-lab env`, the lab's name and its secrets directory.

        The secrets are stored and removed with the lab's disks. Otherwise the controller would mistake a new
        lab for the cluster that it has already initialised.
        """
        exported = daemon.exports(LabPaths(self.name), Path(self._ask("/status")["image"]))
        here = dict.fromkeys(("AWS_REGION", "AWS_DEFAULT_REGION"), self.region)
        return {
            **os.environ,
            **exported,
            **here,
            "PRIMACY_SECRETS_DIR": str(self.secrets),
            "EC2_LAB": self.name,
        }

    def get(self, host: str, unix_socket: str, path: str, timeout_s: float = 30) -> Any | None:
        """GET `path` from a Unix socket on `host` and return the JSON, or None if there is none.

        The timeout is generous, so that a node on a busy machine does not appear unreachable.
        """
        try:
            with enter.unix_stream(LabPaths(self.name), self.named(host), unix_socket, timeout_s) as stream:
                stream.sendall(f"GET {path} HTTP/1.0\r\nHost: {host}\r\n\r\n".encode())
                with stream.makefile("rb") as answer:
                    return json.loads(answer.read().partition(b"\r\n\r\n")[2])
        except (LabError, OSError, json.JSONDecodeError):
            return None
