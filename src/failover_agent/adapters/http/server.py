"""The agent's listeners: HTTPS for members, Unix sockets on this node, and HTTP for health checks."""

from __future__ import annotations

import contextlib
import errno
import os
import shutil
import ssl
import stat
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from cheroot import wsgi

from failover_agent.adapters.http.checks import Checks
from failover_agent.adapters.http.connections import SOCKET_TIMEOUT_S, BoundedServer, DeferredTls
from failover_agent.errors import CannotListen

# Each member may relay several calls to a slow API, and threads must remain for votes and promises.
MOST_CONNECTIONS = 48
MOST_CONNECTIONS_FOR_CHECKS = 32  # that listener is unauthenticated


class HttpServers:
    """Serves one WSGI application on several listeners, each with its own threads."""

    def __init__(self, app: Callable[..., Any]) -> None:
        self._app = app
        self._servers: list[wsgi.Server] = []

    def open_https(
        self, address: str, port: int, *, ca: Path, cert: Path, key: Path, idle_s: int = SOCKET_TIMEOUT_S
    ) -> None:
        """Listen for members, with mTLS. A connection may be silent for `idle_s`. Raises CannotListen."""
        adapter = DeferredTls(str(cert), str(key), str(ca))
        adapter.context = server_context(ca, cert, key)
        server = BoundedServer((address, port), self._app, MOST_CONNECTIONS)
        server.ssl_adapter = adapter
        server.timeout = idle_s
        self._serve(server, f"{address}:{port}")

    def https_port(self) -> int:
        """Return the port of the last HTTPS listener, even if the kernel chose it."""
        return int(next(s.bind_addr[1] for s in reversed(self._servers) if isinstance(s.bind_addr, tuple)))

    def open_unix(self, path: Path, owner: str | None = None) -> None:
        """Listen on a socket that only `owner` (by default, we) and root can open. Raises CannotListen."""
        server = BoundedServer(str(path), self._app, MOST_CONNECTIONS)
        server.peercreds_enabled = True
        self._serve(server, str(path), after_bind=lambda: _set_access(path, 0o600, owner))

    def open_checks(self, address: str, port: int, checks: Checks) -> None:
        """Listen without TLS, and therefore with a separate application. Raises CannotListen."""
        self._serve(_read_only((address, port), checks), f"{address}:{port}")

    def open_status(self, path: Path, checks: Checks) -> None:
        """Listen on a socket that every local user can open. Raises CannotListen."""
        self._serve(_read_only(str(path), checks), str(path), after_bind=lambda: _set_access(path, 0o666))

    def close(self) -> None:
        with ThreadPoolExecutor() as pool:  # each waits for the end of its expiration_interval
            for stopped in [pool.submit(server.stop) for server in self._servers]:
                stopped.result()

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


def _read_only(bind: str | tuple[str, int], checks: Checks) -> BoundedServer:
    server = BoundedServer(bind, checks, MOST_CONNECTIONS_FOR_CHECKS)
    server.max_request_body_size = 1024  # none is needed, but cheroot would read it into memory
    server.answer_line = checks.agent_check
    return server


def _set_access(path: Path, mode: int, owner: str | None = None) -> None:
    """Set the socket's mode and owner, without following a link that someone has put in its place."""
    fd = os.open(path, os.O_PATH | os.O_NOFOLLOW | os.O_CLOEXEC)
    try:
        if not stat.S_ISSOCK(os.fstat(fd).st_mode):
            raise OSError(errno.ENOTSOCK, "it was replaced")
        opened = Path(f"/proc/self/fd/{fd}")
        opened.chmod(mode)
        if owner is not None:
            shutil.chown(opened, owner)
    finally:
        os.close(fd)


def _keep_serving(server: wsgi.Server) -> None:
    with contextlib.suppress(KeyboardInterrupt, SystemExit):
        server.serve()
