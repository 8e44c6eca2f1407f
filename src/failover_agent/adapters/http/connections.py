"""A cheroot server whose connections are bounded, so that slow or idle clients cannot starve the others.

Each connection can have a thread. When a listener is full, a new connection replaces one that is only waiting
for its client: the oldest, from the address that has most.
"""

from __future__ import annotations

import contextlib
import socket
import ssl
import threading
from collections import Counter
from collections.abc import Callable, Iterator
from typing import Any

from cheroot import wsgi
from cheroot.server import HTTPConnection
from cheroot.ssl.builtin import BuiltinSSLAdapter
from cheroot.workers.threadpool import ThreadPool

SOCKET_TIMEOUT_S = 3
BACKLOG = 128
MOST_HEADER_BYTES = 16384
MOST_LINE_BYTES = 64
CLOSING_S = 0.05  # how long a new connection waits for the one that it replaces to close
_SCRATCH = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)


class DeferredTls(BuiltinSSLAdapter):
    """Leaves the handshake to the connection's thread. cheroot does it on the only accepting thread."""

    def wrap(self, sock: Any) -> tuple[ssl.SSLSocket, dict[str, Any]]:
        return self.context.wrap_socket(sock, server_side=True, do_handshake_on_connect=False), {}


def _forget_tls_errors() -> None:
    """Clear this thread's OpenSSL error queue, as Python does when it rejects a cipher list.

    Python 3.13 with OpenSSL 3.5 leaves a failed write there, which then fails a read of another connection.
    """
    with contextlib.suppress(ssl.SSLError):
        _SCRATCH.set_ciphers("none")


class _Pool(ThreadPool):
    """A thread pool that grows on demand, to the highest concurrency seen."""

    def start(self) -> None:
        """Start without threads: on many nodes, some listeners never get a request."""

    def put(self, obj: Any) -> None:
        if self.idle <= self.qsize:
            self.grow(1)
        super().put(obj)

    def grow(self, amount: int) -> None:
        """Add threads without waiting for them. cheroot waits 0.1 s, which would delay a vote."""
        threads: list[Any] = self._threads  # type: ignore[attr-defined]  # not in the stubs
        for _ in range(min(amount, self.max - len(threads))):
            threads.append(self._spawn_worker())  # type: ignore[attr-defined]  # neither


class _Connection(HTTPConnection):
    server: BoundedServer
    admitted = False

    def communicate(self) -> bool:
        try:
            if isinstance(self.socket, ssl.SSLSocket) and not self.ssl_env:
                self._shake_hands()
            if self.server.answer_line is not None and self.rfile.peek(1).startswith(b"/"):
                path = self.rfile.readline(MOST_LINE_BYTES).decode(errors="replace").strip()
                self.wfile.write(f"{self.server.answer_line(path)}\n".encode())
                return False
        except OSError:  # the client is gone, silent or not trusted
            return False
        return bool(super().communicate())  # type: ignore[no-untyped-call]

    def _shake_hands(self) -> None:
        try:
            self.socket.do_handshake()
        except ssl.SSLError as error:
            if not isinstance(error, ssl.SSLEOFError | ssl.SSLZeroReturnError):
                self.server.error_log(f"TLS handshake with {self.remote_addr} failed: {error}")
            raise
        self.ssl_env = self.server.ssl_adapter.get_environ(self.socket)

    def _conditional_error(self, req: Any, response: str) -> None:
        with contextlib.suppress(OSError):  # the client is gone
            super()._conditional_error(req, response)  # type: ignore[misc]  # not in the stubs

    def close(self) -> None:
        # Discard a response that its client did not wait for. cheroot leaves it to the garbage collector,
        # which writes it to the closed socket and logs "Bad file descriptor".
        self.wfile.raw.close()
        with self.server.closing(self):
            super().close()
        if isinstance(self.socket, ssl.SSLSocket):
            _forget_tls_errors()


class _Gateway(wsgi.Gateway_10):
    def get_environ(self) -> Any:
        environ = super().get_environ()  # type: ignore[no-untyped-call]
        return {**environ, "primacy.connection": self.req.conn}


class BoundedServer(wsgi.Server):
    """Serves at most `most` connections at once. As many again may be closing or queued."""

    ConnectionClass = _Connection
    expiration_interval = 1  # seconds between checks for idle connections
    max_request_header_size = MOST_HEADER_BYTES
    # the handler of a request that is only a path, without HTTP
    answer_line: Callable[[str], str] | None = None

    def __init__(self, bind: str | tuple[str, int], app: Callable[..., Any], most: int) -> None:
        super().__init__(
            bind, self._answer, timeout=SOCKET_TIMEOUT_S, request_queue_size=BACKLOG, shutdown_timeout=1
        )
        self.requests = _Pool(self, min=1, max=most)
        self.gateway = _Gateway
        self._app = app
        self._most = most
        self._changed = threading.Condition()
        self._open: set[_Connection] = set()
        self._waiting: dict[_Connection, None] = {}  # for their clients, longest first

    def process_conn(self, conn: Any) -> None:
        if conn.admitted or self._admit(conn):
            super().process_conn(conn)
        else:
            conn.close()

    def _admit(self, conn: _Connection) -> bool:
        with self._changed:
            if len(self._open) >= self._most and self._waiting:
                self._end_one()
                self._changed.wait_for(lambda: len(self._open) < self._most, CLOSING_S)
            if len(self._open) >= 2 * self._most:
                return False
            conn.admitted = True
            self._open.add(conn)
            self._waiting[conn] = None
            return True

    def _end_one(self) -> None:
        """Disconnect a waiting client. Its thread then reads the end of the stream, and closes the socket."""
        counts = Counter(conn.remote_addr for conn in self._waiting)
        conn = max(self._waiting, key=lambda c: counts[c.remote_addr])
        del self._waiting[conn]
        with contextlib.suppress(OSError):  # not SSLSocket's method, which would switch TLS off
            socket.socket.shutdown(conn.socket, socket.SHUT_RDWR)

    @contextlib.contextmanager
    def closing(self, conn: _Connection) -> Iterator[None]:
        """Free the connection's place. `_end_one` must not touch its descriptor once it can be reused."""
        with self._changed:
            self._waiting.pop(conn, None)
        try:
            yield
        finally:
            with self._changed:
                self._open.discard(conn)
                self._changed.notify()

    def _answer(self, environ: dict[str, Any], start_response: Callable[..., Any]) -> Any:
        """Run the application. Meanwhile the connection is not replaced."""
        conn = environ["primacy.connection"]
        with self._changed:
            self._waiting.pop(conn, None)
        try:
            return self._app(environ, start_response)
        finally:
            with self._changed:
                self._waiting[conn] = None

    def error_log(self, msg: str = "", level: int = 20, traceback: bool = False) -> None:
        """Log all but a client's disconnection, which cheroot does not recognize under TLS."""
        if not msg.startswith("socket.error"):
            super().error_log(msg, level, traceback)

    def _serve_unservicable(self) -> None:
        """Start no thread for overflow: `_admit` bounds the queue."""
