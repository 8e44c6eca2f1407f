"""Start and stop the S3 process from the daemon, and relay the controller's requests to it."""

from __future__ import annotations

import http.client
import select
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import Any

from ec2_lab.errors import LabError
from ec2_lab.model import LabPaths

START_DEADLINE_S = 50.0
END_DEADLINE_S = 10.0
ANSWER_TIMEOUT_S = 300.0
BLOCK_BYTES = 1 << 20
_ITS_OWN = {"connection", "transfer-encoding", "server", "date", "keep-alive"}


class S3Process:
    """The `python -m ec2_lab.s3` child. It also exits if this process dies, which closes its stdin."""

    def __init__(self, paths: LabPaths) -> None:
        argv = [sys.executable, "-m", "ec2_lab.s3", "--lab", paths.name, "--objects", str(paths.disks / "s3")]
        self._log = paths.run / "s3.log"
        with self._log.open("a") as log:
            self._child = subprocess.Popen(
                argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, cwd="/"
            )

    def wait_ready(self) -> None:
        """Wait until S3 is serving. Raises LabError."""
        self._expect(b"ready\n", "start")

    def save(self) -> None:
        """Have S3 save its state next to the lab's disks. Raises LabError."""
        assert self._child.stdin
        request = f"{time.monotonic_ns()}\n".encode()  # unique, so that a late earlier reply cannot match
        self._child.stdin.write(request)
        self._child.stdin.flush()
        self._expect(request, "save its state")

    def _expect(self, line: bytes, step: str) -> None:
        told = self._child.stdout
        assert told
        if not select.select([told], [], [], START_DEADLINE_S)[0] or told.readline() != line:
            tail = "\n".join(self._log.read_text().splitlines()[-5:])
            raise LabError(f"S3 did not {step}: {tail}", hint=f"the full log is {self._log}")

    def end(self) -> None:
        if self._child.stdin:
            self._child.stdin.close()
        try:
            self._child.wait(END_DEADLINE_S)
        except subprocess.TimeoutExpired:
            self._child.kill()


class _Connection(http.client.HTTPConnection):
    def __init__(self, path: Path) -> None:
        super().__init__("localhost", timeout=ANSWER_TIMEOUT_S)
        self._path = path

    def connect(self) -> None:
        self.sock = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        self.sock.settimeout(self.timeout)
        self.sock.connect(str(self._path))


def relay(paths: LabPaths) -> Callable[[dict[str, Any], Callable[..., Any]], Iterable[bytes]]:
    """Return a WSGI application that streams each request to the S3 process."""

    def app(environ: dict[str, Any], start_response: Callable[..., Any]) -> Iterable[bytes]:
        connection = _Connection(paths.s3_socket)
        headers = {
            name.removeprefix("HTTP_").replace("_", "-"): value
            for name, value in environ.items()
            if name.startswith("HTTP_") or (name in ("CONTENT_TYPE", "CONTENT_LENGTH") and value)
        }
        headers = {name: value for name, value in headers.items() if name not in ("EXPECT", "CONNECTION")}
        size = int(environ.get("CONTENT_LENGTH") or 0)
        body = _blocks(environ["wsgi.input"], size) if size else None
        connection.request(environ["REQUEST_METHOD"], _target(environ), body, headers)
        answer = connection.getresponse()
        kept = [(name, value) for name, value in answer.getheaders() if name.lower() not in _ITS_OWN]
        start_response(f"{answer.status} {answer.reason}", kept)
        return _sent(connection, answer)

    return app


def _target(environ: dict[str, Any]) -> str:
    from urllib.parse import quote

    path = quote(environ.get("PATH_INFO", "/").encode("latin-1"), safe="/~")
    return f"{path}?{environ['QUERY_STRING']}" if environ.get("QUERY_STRING") else path


def _blocks(source: Any, size: int) -> Iterator[bytes]:
    while size and (block := source.read(min(size, BLOCK_BYTES))):
        size -= len(block)
        yield block


def _sent(connection: _Connection, answer: http.client.HTTPResponse) -> Iterator[bytes]:
    try:
        while block := answer.read(BLOCK_BYTES):
            yield block
    finally:
        connection.close()
