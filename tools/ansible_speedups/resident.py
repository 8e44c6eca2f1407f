"""Run Ansible modules on a host, each in a fork of one process that has their libraries loaded.

This saves the half second of CPU time that each module spends compiling Ansible's libraries. ssh.py starts it
with the modules' user and environment, and connects through a socket that only the SSH user can open. It
exits after IDLE_S without requests, and uses only the standard library.

A request is a length, followed by the keyword arguments of Ansible's module wrapper. The response is the exit
status, the lengths of standard output and standard error, and then both.
"""

import atexit
import contextlib
import datetime
import hashlib
import importlib
import io
import os
import select
import shutil
import socket
import struct
import sys
import tempfile
import traceback
import zipfile
from base64 import b64decode
from pathlib import Path

IDLE_S = 90
READ_TIMEOUT_S = 30
READY = b"ready\n"
LENGTH, ANSWER = struct.Struct(">Q"), struct.Struct(">iQQ")
ENDED_BADLY = 70


class Stale(Exception):
    """The controller's modules differ from the loaded ones, so a new process must take over."""


class Libraries:
    """The code shipped with modules, unpacked into a directory from which every fork imports."""

    def __init__(self, folder):
        self.folder, self._seen = folder, set()
        sys.path[:] = [str(folder), *(entry for entry in sys.path if entry)]

    def add(self, archive):
        """Unpack the new files of a module's archive, and load its libraries. Raises Stale."""
        known = hashlib.sha256(archive.encode()).digest()
        if known in self._seen:
            return
        with zipfile.ZipFile(io.BytesIO(b64decode(archive))) as packed:
            names = [name for name in packed.namelist() if not name.endswith("/")]
            for name in names:
                self._unpack(name, packed.read(name))
        importlib.invalidate_caches()
        for name in names:
            if "/module_utils/" in name and name.endswith(".py"):
                with contextlib.suppress(Exception):  # a module that needs it will report the error
                    importlib.import_module(name[:-3].replace("/", ".").removesuffix(".__init__"))
        self._seen.add(known)

    def _unpack(self, name, content):
        path = self.folder / name
        if not path.exists():
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(content)
        elif path.read_bytes() != content:
            raise Stale(name)


def run(call, libraries):
    """Run the module in this fork, and exit with its status."""
    status = ENDED_BADLY
    try:
        from ansible.module_utils._internal._ansiballz import _loader

        since_2_22 = {"secrets": call["secrets"]} if "secrets" in call else {}
        _loader.run_module(
            json_params=call["params"].encode(),
            profile=call["profile"],
            module_fqn=call["module_fqn"],
            modlib_path=str(libraries.folder),
            extensions={},
            **since_2_22,
        )
    except SystemExit as end:
        status = end.code if isinstance(end.code, int) else int(end.code is not None)
    except BaseException:
        traceback.print_exc()
    finally:
        try:
            atexit._run_exitfuncs()
            sys.stdout.flush()
            sys.stderr.flush()
        finally:
            os._exit(status)


def answer(caller, call, libraries):
    """Run the module in a second fork, and send its result to the caller.

    Output goes to files, because a daemon started by the module would keep a pipe open.
    """
    with tempfile.TemporaryFile() as out, tempfile.TemporaryFile() as err:
        module = os.fork()
        if module == 0:
            os.setsid()
            caller.close()
            os.dup2(out.fileno(), 1)
            os.dup2(err.fileno(), 2)
            run(call, libraries)
        _, status = os.waitpid(module, 0)
        said = [file.seek(0) or file.read() for file in (out, err)]
    ended = os.waitstatus_to_exitcode(status)
    ended = ended if ended >= 0 else 128 - ended  # killed by a signal: the shell's convention
    caller.sendall(ANSWER.pack(ended, *map(len, said)) + b"".join(said))


def receive(caller):
    """Return one module's arguments, or None if the caller only probed the socket."""
    caller.sendall(READY)
    with caller.makefile("rb") as stream:
        head = stream.read(LENGTH.size)
        if len(head) < LENGTH.size:
            return None
        body = stream.read(LENGTH.unpack(head)[0])
    if not body:
        raise Stale("told to end")
    return eval(body, {"dict": dict, "datetime": datetime})  # noqa: S307  # as trusted as the module's source


def reap():
    """Reap finished children. True if a module is still running."""
    try:
        while os.waitpid(-1, os.WNOHANG)[0]:
            pass
    except ChildProcessError:
        return False
    return True


def serve(listener, libraries):
    """Serve requests until IDLE_S passes without one and no module is running. Raises Stale."""
    while True:
        ready, _, _ = select.select([listener], [], [], IDLE_S)
        busy = reap()
        if not ready:
            if busy:
                continue
            return
        caller, _ = listener.accept()
        with caller, contextlib.suppress(OSError):
            caller.settimeout(READ_TIMEOUT_S)
            call = receive(caller)
            if call is None:
                continue
            libraries.add(call["zip_data"])
            caller.settimeout(None)
            if os.fork() == 0:
                listener.close()
                try:
                    answer(caller, call, libraries)
                finally:
                    os._exit(0)


def main():
    """Print the socket's path once it is ready, and continue in the background."""
    owner = int(os.environ.get("SUDO_UID", os.getuid()))
    place = Path(tempfile.mkdtemp(prefix="primacy-resident-", dir="/run" if os.getuid() == 0 else None))
    place.chmod(0o711)  # the SSH user must be able to reach the socket
    (place / "code").mkdir(mode=0o700)
    path = str(place / "socket")
    listener = socket.socket(socket.AF_UNIX)
    before = os.umask(0o177)
    listener.bind(path)
    os.umask(before)
    os.chown(path, owner, -1)
    listener.listen()
    if os.fork():
        print(path)
        return
    os.setsid()
    nowhere = os.open(os.devnull, os.O_RDWR)
    for standard in range(3):
        os.dup2(nowhere, standard)
    try:
        with contextlib.suppress(Stale):
            serve(listener, Libraries(place / "code"))
    finally:
        shutil.rmtree(place, ignore_errors=True)
        os._exit(0)


if __name__ == "__main__":
    main()
