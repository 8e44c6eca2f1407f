"""Access to a host: run a process in it, or connect to its Unix sockets or TCP ports.

Keep imports light: the commands that use this module must start quickly.
"""

from __future__ import annotations

import contextlib
import errno
import json
import os
import select
import selectors
import signal
import socket
import sys
import threading
import time
from collections.abc import Callable, Sequence
from pathlib import Path

from ec2_lab import pidfd, tunnel_endpoints
from ec2_lab.errors import CommandFailed, LabError, NoSuchHost
from ec2_lab.hosts.cgroups import HostCgroup, scheduling_group
from ec2_lab.model import LabPaths

CLONE_NEWCGROUP = 0x02000000  # portable builds of Python lack it
# The cgroup for processes started this way. It is below `payload`, so that the host sees it too.
CGROUP = "payload/ec2-lab-exec"
CONNECT_TIMEOUT_S = 10.0
# A host that lost power sends nothing more, so without keepalive a tunnel to it would hang forever.
GONE = (errno.ETIMEDOUT, errno.EHOSTUNREACH, errno.ENETUNREACH)
KEEPALIVE = ((socket.TCP_KEEPIDLE, 60), (socket.TCP_KEEPINTVL, 20), (socket.TCP_KEEPCNT, 3))
LOST_ENDPOINT_S = 120.0
ENDPOINT_POLL_MS = 500
CHUNK_BYTES = 65536
CANNOT_EXECUTE = 126  # the shell's convention
NOT_FOUND = 127


class HostOff(LabError):
    """The host is not running."""


def run_in(paths: LabPaths, host: str, argv: Sequence[str]) -> int:
    """Run `argv` as root inside `host` and return its exit status, as a shell would give it.

    The process shares our stdin, stdout and stderr and belongs to the host: it freezes and dies with
    it (status 137 after a crash). `host` is a name, an instance id or a private address. The calling
    program may have threads; the forked child only makes system calls before it executes `argv`.
    """
    cgroup, init = _running(paths, host)
    procs = [os.open(file, os.O_WRONLY | os.O_CLOEXEC) for file in _procs_of(cgroup)]
    inside, outside = pidfd.open_process(init), pidfd.open_process(os.getpid())
    try:
        # Only children enter a PID namespace; ours is restored right after the fork.
        os.setns(inside, os.CLONE_NEWPID)
        try:
            child = os.fork()
            if child == 0:
                _become(procs, inside, argv)
        finally:
            os.setns(outside, os.CLONE_NEWPID)
    finally:
        for fd in (*procs, inside, outside):
            os.close(fd)
    return _wait(child)


def command_in(paths: LabPaths, host: str, argv: Sequence[str]) -> list[str]:
    """Return a command equivalent to `run_in` that avoids starting Python. It forwards no signals.

    Raises LabError, OSError.
    """
    cgroup, init = _running(paths, host)
    kinds = {"mount": "mnt", "uts": "uts", "ipc": "ipc", "net": "net", "cgroup": "cgroup"}
    return [
        *("env", "-i", *(f"{name}={value}" for name, value in _environment().items())),
        # A shell waits for the child. nsenter would stop with it, as at a shutdown, and never continue.
        *("nsenter", "--no-fork", f"--pid=/proc/{init}/ns/pid", "sh", "-c", '"$@"; exit', "sh"),
        *(
            word
            for file in _procs_of(cgroup)
            for word in ("sh", "-c", 'echo 0 >"$0" && exec "$@"', str(file))
        ),
        *("nsenter", *(f"--{kind}=/proc/{init}/ns/{file}" for kind, file in kinds.items())),
        *("env", "--chdir=/root", "--unset=PWD", *argv),
    ]


def _procs_of(cgroup: HostCgroup) -> list[Path]:
    """Return the cgroup files to which a process writes 0 to join the host."""
    (cgroup.path / CGROUP).mkdir(exist_ok=True)
    return [group / "cgroup.procs" for group in (cgroup.path / CGROUP, scheduling_group()) if group]


def unix_stream(paths: LabPaths, host: str, path: str, timeout_s: float) -> socket.socket:
    """Connect this process to the Unix socket `path` on `host`. Raises LabError, OSError."""
    _cgroup, init = _running(paths, host)
    stream = socket.socket(socket.AF_UNIX)
    stream.settimeout(timeout_s)
    try:
        stream.connect(f"/proc/{init}/root{path}")
    except OSError:
        stream.close()
        raise
    return stream


def _running(paths: LabPaths, host: str) -> tuple[HostCgroup, int]:
    """Return the host's cgroup and the PID of its init process."""
    instance_id = _find(paths, host)["instance_id"]
    cgroup = HostCgroup(paths, instance_id)
    init = cgroup.init_pid()
    if init is None:
        raise HostOff(f"host {host} ({instance_id}) is off", hint=f"Start it: ec2-lab fault start {host}")
    return cgroup, init


def tunnel(paths: LabPaths, host: str, port: int, endpoint_id: str = "") -> None:
    """Connect stdin and stdout to a TCP port on `host`, from inside the VPC's router.

    It depends on this Instance Connect Endpoint, or else on the VPC's latest. Returns when both directions
    are closed (closing one leaves the other open), or when the host has been unreachable for two minutes.
    """
    address = _address(paths, host)
    if not endpoint_id and (endpoints := tunnel_endpoints.leading_to(paths, address)):
        endpoint_id = endpoints[-1].id

    def await_endpoint() -> None:
        hangup = select.poll()
        hangup.register(sys.stdin, select.POLLHUP)
        end = time.monotonic() + LOST_ENDPOINT_S
        while endpoint_id and not tunnel_endpoints.carries(paths, endpoint_id, address):
            if hangup.poll(ENDPOINT_POLL_MS) or time.monotonic() > end:
                raise CommandFailed(f"{endpoint_id} does not answer", hint="see `ec2-lab status`")

    await_endpoint()
    _connect(paths, paths.router_netns, (address, port), await_endpoint)


def tunnel_from_internet(paths: LabPaths, address: str, port: int) -> None:
    """Connect stdin and stdout to a public address, through the internet gateway and the security groups."""
    _connect(paths, paths.internet_netns, (address, port), lambda: None)


def _connect(paths: LabPaths, netns: str, target: tuple[str, int], await_path: Callable[[], None]) -> None:
    address, port = target
    namespace = Path("/run/netns") / netns
    try:
        fd = os.open(namespace, os.O_RDONLY | os.O_CLOEXEC)
    except FileNotFoundError as missing:
        raise CommandFailed(
            f"lab {paths.name} has no network namespace {namespace}", hint=f"is lab {paths.name} up?"
        ) from missing
    os.setns(fd, os.CLONE_NEWNET)
    os.close(fd)
    try:
        connection = socket.create_connection((address, port), timeout=CONNECT_TIMEOUT_S)
    except OSError as refused:
        raise CommandFailed(
            f"could not connect to {address} port {port}: {refused}",
            hint="check that the host is running and that its network is not cut",
        ) from refused
    with connection:
        connection.settimeout(None)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        for option, value in KEEPALIVE:
            connection.setsockopt(socket.IPPROTO_TCP, option, value)
        try:
            _pump(connection, sys.stdin.fileno(), sys.stdout.fileno(), await_path)
        except OSError as error:
            if error.errno not in GONE:
                raise


def _become(procs: list[int], inside: int, argv: Sequence[str]) -> None:
    """Join the host and execute the program, in the forked child. Never returns."""
    status = CANNOT_EXECUTE
    try:
        for file in procs:  # first, so that any fault on the host also hits this process
            os.write(file, b"0")
        kinds = os.CLONE_NEWNS | os.CLONE_NEWUTS | os.CLONE_NEWIPC | os.CLONE_NEWNET | CLONE_NEWCGROUP
        os.setns(inside, kinds)
        os.chdir("/root")
        os.execvpe(argv[0], list(argv), _environment())  # noqa: S606 -- an argument list, that is the point
    except FileNotFoundError:
        status = NOT_FOUND
        os.write(2, f"{argv[0]}: not found on the host\n".encode())
    except OSError as error:
        os.write(2, f"{argv[0]}: {error.strerror}\n".encode())
    finally:
        os._exit(status)


def _environment() -> dict[str, str]:
    return {
        "PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
        "HOME": "/root",
        "USER": "root",
        "LOGNAME": "root",
        "SHELL": "/bin/bash",
        "LANG": "C.UTF-8",
        "TERM": os.environ.get("TERM", "dumb"),
    }


def _wait(child: int) -> int:
    """Wait for the child, forwarding SIGTERM and SIGHUP to it."""

    def pass_on(number: int, _frame: object) -> None:
        with contextlib.suppress(ProcessLookupError):  # it has just exited
            os.kill(child, number)

    if threading.current_thread() is not threading.main_thread():
        return _exit_status(child)  # only the main thread can handle signals
    # The terminal signals the child directly; this process only has to survive them.
    before = {number: signal.signal(number, signal.SIG_IGN) for number in (signal.SIGINT, signal.SIGQUIT)}
    before |= {number: signal.signal(number, pass_on) for number in (signal.SIGTERM, signal.SIGHUP)}
    try:
        return _exit_status(child)
    finally:
        for number, handler in before.items():
            signal.signal(number, handler)


def _exit_status(child: int) -> int:
    _, status = os.waitpid(child, 0)
    code = os.waitstatus_to_exitcode(status)
    return 128 - code if code < 0 else code


def _pump(connection: socket.socket, source: int, sink: int, await_path: Callable[[], None]) -> None:
    with selectors.DefaultSelector() as selector:
        # A regular file as stdin cannot be polled, and is always readable; ssh gives pipes or sockets.
        selector.register(connection, selectors.EVENT_READ)
        selector.register(source, selectors.EVENT_READ)
        while selector.get_map():
            for key, _ in selector.select():
                await_path()
                if key.fileobj is connection:
                    data = connection.recv(CHUNK_BYTES)
                    if data:
                        _write_all(sink, data)
                    else:
                        selector.unregister(connection)
                        os.close(sink)
                else:
                    data = os.read(source, CHUNK_BYTES)
                    if data:
                        connection.sendall(data)
                    else:
                        selector.unregister(source)
                        connection.shutdown(socket.SHUT_WR)


def _write_all(sink: int, data: bytes) -> None:
    view = memoryview(data)
    while view:
        view = view[os.write(sink, view) :]


def _address(paths: LabPaths, host: str) -> str:
    try:
        socket.inet_aton(host)
    except OSError:
        return _find(paths, host)["private_ip"]
    return host


def _find(paths: LabPaths, host: str) -> dict[str, str]:
    """Read the state file of the host with this name, instance ID or private address.

    A host that is stuck in a lost zone may share its name with its replacement, so the latest counts.
    """
    known: list[dict[str, str]] = []
    written_at: dict[str, float] = {}
    for file in sorted((paths.run / "hosts").glob("*.json")):
        try:
            facts: dict[str, str] = json.loads(file.read_text())
            written_at[facts["instance_id"]] = file.stat().st_mtime
        except FileNotFoundError:
            continue  # destroyed meanwhile
        known.append(facts)
    for facts in sorted(known, key=lambda one: written_at[one["instance_id"]], reverse=True):
        if host in (facts["name"], facts["instance_id"], facts["private_ip"]):
            return facts
    names = ", ".join(facts["name"] for facts in known) or "none"
    raise NoSuchHost(f"no host {host} in lab {paths.name}", hint=f"hosts that were booted: {names}")
