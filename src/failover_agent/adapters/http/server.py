"""The agent's listeners: HTTPS for members, Unix sockets on this node, and HTTP for health checks."""

from __future__ import annotations

import contextlib
import shutil
import ssl
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from cheroot import wsgi
from cheroot.ssl.builtin import BuiltinSSLAdapter
from cheroot.workers.threadpool import ThreadPool

from failover_agent.errors import CannotListen

# Each member may relay several calls to a slow API, and threads must remain for votes and promises.
MOST_THREADS = 48
MOST_THREADS_FOR_CHECKS = 8  # that listener is unauthenticated
# cheroot does the TLS handshake on the accepting thread: a member that dies during it must not block it long.
SOCKET_TIMEOUT_S = 3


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


class _Server(wsgi.Server):
    expiration_interval = 1  # seconds between checks for idle connections

    def _serve_unservicable(self) -> None:
        """Start no thread for overflow: the queue accepts every connection."""


class HttpServers:
    """Serves one WSGI application on several listeners, each with its own threads."""

    def __init__(self, app: Callable[..., Any]) -> None:
        self._app = app
        self._servers: list[wsgi.Server] = []

    def open_https(self, address: str, port: int, *, ca: Path, cert: Path, key: Path) -> None:
        """Listen for members, with mTLS. Raises CannotListen."""
        adapter = BuiltinSSLAdapter(str(cert), str(key), str(ca))
        adapter.context = server_context(ca, cert, key)
        server = self._server((address, port), self._app, MOST_THREADS)
        server.ssl_adapter = adapter
        self._serve(server, f"{address}:{port}")

    def https_port(self) -> int:
        """Return the port of the last HTTPS listener, even if the kernel chose it."""
        return int(next(s.bind_addr[1] for s in reversed(self._servers) if isinstance(s.bind_addr, tuple)))

    def open_unix(self, path: Path, owner: str | None = None) -> None:
        """Listen on a socket that only `owner` (by default, we) and root can open. Raises CannotListen."""
        server = self._server(str(path), self._app, MOST_THREADS)
        server.peercreds_enabled = True

        def close_to_others() -> None:
            path.chmod(0o600)
            if owner is not None:
                shutil.chown(path, owner)

        self._serve(server, str(path), after_bind=close_to_others)

    def open_checks(self, address: str, port: int, app: Callable[..., Any]) -> None:
        """Listen without TLS, and therefore with a separate application. Raises CannotListen."""
        self._serve(self._server((address, port), app, MOST_THREADS_FOR_CHECKS), f"{address}:{port}")

    def close(self) -> None:
        with ThreadPoolExecutor() as pool:  # each waits for the end of its expiration_interval
            for stopped in [pool.submit(server.stop) for server in self._servers]:
                stopped.result()

    def _server(self, bind: str | tuple[str, int], app: Callable[..., Any], most_threads: int) -> wsgi.Server:
        server = _Server(bind, app, timeout=SOCKET_TIMEOUT_S)
        server.requests = _Pool(server, min=1, max=most_threads)
        server.shutdown_timeout = 1
        return server

    def _serve(self, server: wsgi.Server, where: str, after_bind: Callable[[], None] | None = None) -> None:
        try:
            server.prepare()
            if after_bind is not None:
                after_bind()
        except OSError as error:
            raise CannotListen(
                f"cannot listen on {where}: {error}",
                hint="Find the process that uses the address: `ss -lntp`, `systemctl status failover-agent`.",
            ) from error
        self._servers.append(server)
        threading.Thread(target=_keep_serving, args=(server,), name=f"door {where}", daemon=True).start()


def server_context(ca: Path, cert: Path, key: Path) -> ssl.SSLContext:
    """Return a server TLS context that requires a client certificate from the cluster's CA."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.load_cert_chain(str(cert), str(key))
    context.load_verify_locations(cafile=str(ca))
    context.verify_mode = ssl.CERT_REQUIRED
    return context


def _keep_serving(server: wsgi.Server) -> None:
    with contextlib.suppress(KeyboardInterrupt, SystemExit):
        server.serve()
