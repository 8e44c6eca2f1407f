"""The process that holds one transfer from `start` to `finish`.

COPY closes its pipe in the same way after an error as after the last row, so the end of the data publishes
nothing. Only `finish` does. The worker discards the upload at `abort`, and when its backend has exited.
"""

from __future__ import annotations

import json
import os
import re
import socket
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any

from . import Failed

if TYPE_CHECKING:
    from .transfers import Download, Upload

BACKEND_POLL_S = 0.05
KEY_BYTES_MAX = 1024


def start(settings_file: str, address: str, backend_pid: int) -> None:
    """Read the request, listen at `address`, and serve it in a child process."""
    request = json.loads(bytes.fromhex(sys.stdin.read()))
    worker = Worker(settings_file, request)
    os.closerange(3, 65536)  # before PostgreSQL 16, the backend's socket is inherited
    os.umask(0o077)
    listener = socket.socket(socket.AF_UNIX)
    listener.bind(address)
    listener.listen()
    if os.fork():
        os._exit(0)
    os.setsid()  # to outlive a cancellation, and clean up after it
    try:
        for step, peer in _steps(listener, backend_pid):
            if not worker.serve(step, peer):
                break
    finally:
        Path(address).unlink()
        worker.discard()
    os._exit(0)


def _steps(listener: socket.socket, backend_pid: int) -> Iterator[tuple[str, socket.socket]]:
    """Yield each step with its connection, until the backend exits."""
    listener.settimeout(BACKEND_POLL_S)
    while Path(f"/proc/{backend_pid}").exists():
        try:
            peer, _ = listener.accept()
        except TimeoutError:
            continue
        with peer:
            yield peer.recv(8, socket.MSG_WAITALL).decode().strip(), peer


class Worker:
    """One transfer, and its first failure, which the next reply reports."""

    def __init__(self, settings_file: str, request: dict[str, Any]) -> None:
        self._request = request
        self._transfer: Download | Upload | None = None
        self._failed: Failed | None = None
        try:
            self._settings = _permitted(settings_file, request)
        except Failed as failed:
            self._failed = failed

    def serve(self, step: str, peer: socket.socket) -> bool:
        """Carry out one step. Return False after the last."""
        if step == "check" and not self._failed:
            _reply(peer, {})
            self._act(step, peer)  # loads botocore while the backend runs the query
            return True
        result = {} if self._failed or step == "abort" else self._act(step, peer)
        if step in ("send", "receive"):
            return True
        self.discard()
        _reply(peer, {"error": str(self._failed), **vars(self._failed)} if self._failed else result)
        return False

    def _act(self, step: str, peer: socket.socket) -> dict[str, int]:
        from . import transfers

        try:
            with transfers.reported(self._request):
                self._transfer = self._transfer or transfers.begin(self._settings, self._request)
                if step in ("send", "receive"):
                    self._transfer.stream(peer)
                elif step == "finish":
                    return self._transfer.finish()
        except Failed as failed:
            self._failed = failed
        return {}

    def discard(self) -> None:
        if self._transfer:
            self._transfer.discard()


def _reply(peer: socket.socket, reply: dict[str, Any]) -> None:
    with suppress(OSError):  # cancelled
        peer.sendall(f"{json.dumps(reply, ensure_ascii=False).encode().hex()}\n".encode())


def _permitted(settings_file: str, request: dict[str, Any]) -> dict[str, Any]:
    """Return the settings, if they permit the request and it is well-formed. Raises Failed."""
    try:
        settings: dict[str, Any] = json.loads(Path(settings_file).read_text())
    except FileNotFoundError:  # switched off
        settings = {}
    direction, bucket, region = request["direction"], request["bucket"], request["region"]
    if bucket not in settings.get(f"{direction}_buckets", ()):
        raise Failed(
            f'bucket "{bucket or ""}" is not declared for {direction}',
            "Pass the bucket's name alone, and the path in file_path."
            if "/" in (bucket or "")
            else f"Add its name to primacy_s3_{direction}_buckets, and run `primacy apply`.",
            "42501",
        )
    if not 0 < len((request["key"] or "").encode()) <= KEY_BYTES_MAX:
        raise Failed(f"file_path must have 1 to {KEY_BYTES_MAX} bytes", "Pass the object's key.", "22023")
    if region and not re.fullmatch(r"[a-z]{2,4}(-[a-z]+)+-\d+", region):  # it becomes part of a host name
        raise Failed(f'"{region}" is not an AWS Region', f"Write it like {settings['region']}.", "22023")
    credentials = [request.get(name) or "" for name in ("access_key", "secret_key", "session_token")]
    # An HTTP library would quote a malformed header in its error.
    if any(credentials) and not (all(credentials[:2]) and re.fullmatch(r"[!-~]+", "".join(credentials))):
        raise Failed(
            "the credentials are incomplete, or contain spaces or other characters that AWS never issues",
            "Pass access_key and secret_key, or neither to use the node's IAM role.",
            "22023",
        )
    return settings
