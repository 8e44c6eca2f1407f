"""Delays the controller's AWS calls, which the lab's own faults spare, in a relay before the lab's API."""

from __future__ import annotations

import contextlib
import re
import socket
import socketserver
import threading
import time
from collections.abc import Callable, Iterator
from urllib.parse import urlsplit

from rehearsal.benchmarks.delays import Delays

# The scope of a signature names the service. A client sends a request's headers in one piece.
SIGNED = re.compile(rb"Credential=\w+/\d{8}/[\w-]+/([\w-]+)/aws4_request")
CHUNK_BYTES = 1 << 16


def delay_s(delays: Delays, sent: bytes) -> float:
    """Return the delay of these bytes, which is 0 unless they begin a call."""
    if not (signed := SIGNED.search(sent)):
        return 0.0
    return delays.every_call_s + {b"ec2": delays.ec2_s, b"dynamodb": delays.dynamodb_s}.get(signed[1], 0.0)


@contextlib.contextmanager
def delayed(url: str, delays: Delays) -> Iterator[str]:
    """Yield the URL of an endpoint that answers like `url`, but later. Concurrent calls wait concurrently."""
    if not delays.describe():
        yield url
        return
    api = urlsplit(url)

    class Relay(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            with socket.create_connection((api.hostname, api.port or 80)) as server:
                back = threading.Thread(target=_copy, args=(server, self.request, lambda _: 0.0), daemon=True)
                back.start()
                _copy(self.request, server, lambda sent: delay_s(delays, sent))
                back.join()

    class Server(socketserver.ThreadingTCPServer):
        daemon_threads = True
        request_queue_size = socket.SOMAXCONN

    with Server(("127.0.0.1", 0), Relay) as relay:
        threading.Thread(target=relay.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{relay.server_address[1]}"
        finally:
            relay.shutdown()


def _copy(source: socket.socket, target: socket.socket, pause_s: Callable[[bytes], float]) -> None:
    with contextlib.suppress(OSError):
        target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while sent := source.recv(CHUNK_BYTES):
            time.sleep(pause_s(sent))
            target.sendall(sent)
    with contextlib.suppress(OSError):
        target.shutdown(socket.SHUT_WR)
