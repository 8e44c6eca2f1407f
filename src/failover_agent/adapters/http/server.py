"""The doors of an agent: HTTPS for members, a Unix socket for root on this node, HTTP for who only asks."""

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

# Relayed calls wait for a slow API, several of each member: they must leave threads for votes and promises.
MOST_THREADS = 48
MOST_THREADS_FOR_CHECKS = 8  # anybody may come to that door
# cheroot shakes hands on the thread that accepts: a member that dies in the middle must not hold it long.
SOCKET_TIMEOUT_S = 3


class _Pool(ThreadPool):
    """Has as many threads as were ever needed at once."""

    def start(self) -> None:
        """With none: many nodes are never asked at some of their doors."""

    def put(self, obj: Any) -> None:
        if self.idle <= self.qsize:
            self.grow(1)
        super().put(obj)

    def grow(self, amount: int) -> None:
        """Not as cheroot does, which waits for them a tenth of a second, and so does who asks for a vote."""
        threads: list[Any] = self._threads  # type: ignore[attr-defined]  # not in the stubs
        for _ in range(min(amount, self.max - len(threads))):
            threads.append(self._spawn_worker())  # type: ignore[attr-defined]  # neither


class _Server(wsgi.Server):
    expiration_interval = 1  # s between two looks for connections that nobody uses any more

    def _serve_unservicable(self) -> None:
        """Needs no thread: our queue takes every connection."""


class HttpServers:
    """Serves one WSGI application at both doors, each on threads of its own."""

    def __init__(self, app: Callable[..., Any]) -> None:
        self._app = app
        self._servers: list[wsgi.Server] = []

    def open_https(self, address: str, port: int, *, ca: Path, cert: Path, key: Path) -> None:
        """Raises CannotListen."""
        adapter = BuiltinSSLAdapter(str(cert), str(key), str(ca))
        adapter.context = server_context(ca, cert, key)
        server = self._server((address, port), self._app, MOST_THREADS)
        server.ssl_adapter = adapter
        self._serve(server, f"{address}:{port}")

    def https_port(self) -> int:
        """Where the last HTTPS door listens, also when any free port was asked for."""
        return int(next(s.bind_addr[1] for s in reversed(self._servers) if isinstance(s.bind_addr, tuple)))

    def open_unix(self, path: Path, owner: str | None = None) -> None:
        """A socket that only `owner` (ours when not said) and root can open. Raises CannotListen."""
        server = self._server(str(path), self._app, MOST_THREADS)
        server.peercreds_enabled = True

        def close_to_others() -> None:
            path.chmod(0o600)
            if owner is not None:
                shutil.chown(path, owner)

        self._serve(server, str(path), after_bind=close_to_others)

    def open_checks(self, address: str, port: int, app: Callable[..., Any]) -> None:
        """Without certificates, so with an application of its own. Raises CannotListen."""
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
                hint="Find out who listens there: `ss -lntp`, `systemctl status failover-agent`.",
            ) from error
        self._servers.append(server)
        threading.Thread(target=_keep_serving, args=(server,), name=f"door {where}", daemon=True).start()


def server_context(ca: Path, cert: Path, key: Path) -> ssl.SSLContext:
    """Nobody without a certificate of the cluster's CA gets as far as a request."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.load_cert_chain(str(cert), str(key))
    context.load_verify_locations(cafile=str(ca))
    context.verify_mode = ssl.CERT_REQUIRED
    return context


def _keep_serving(server: wsgi.Server) -> None:
    with contextlib.suppress(KeyboardInterrupt, SystemExit):
        server.serve()
