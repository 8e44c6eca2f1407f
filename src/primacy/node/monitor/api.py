"""The monitor's read-only HTTP API: on a Unix socket for root, and with mTLS for monitors' certificates."""

from __future__ import annotations

import json
import time
from collections.abc import Callable, Mapping
from http import HTTPStatus
from typing import Any
from urllib.parse import parse_qsl

from primacy.node.monitor.context import Monitor

UNIT = "monitor"  # the cluster's CA also signs other certificates, such as those of database clients
SCRAPER = "scraper"  # Prometheus's, which must not read load samples


class Api:
    """The WSGI application that serves the routes of the monitor's parts."""

    def __init__(self, monitor: Monitor) -> None:
        self._monitor = monitor

    def __call__(self, environ: Mapping[str, Any], start_response: Callable[..., Any]) -> list[bytes]:
        status, body = self._answer(environ)
        plain = body if isinstance(body, bytes) else json.dumps(body).encode()
        kind = "text/plain; version=0.0.4" if isinstance(body, bytes) else "application/json"
        start_response(
            f"{status.value} {status.phrase}", [("Content-Type", kind), ("Content-Length", str(len(plain)))]
        )
        return [plain]

    def _answer(self, environ: Mapping[str, Any]) -> tuple[HTTPStatus, object]:
        path, routes = str(environ.get("PATH_INFO", "")), self._monitor.routes
        units = (UNIT, SCRAPER) if path == "/metrics" else (UNIT,)
        if environ.get("wsgi.url_scheme") == "https" and environ.get("SSL_CLIENT_S_DN_OU") not in units:
            return HTTPStatus.FORBIDDEN, {"why": "the certificate may not read this path"}
        if environ.get("REQUEST_METHOD") != "GET":
            return HTTPStatus.METHOD_NOT_ALLOWED, {"why": "the monitor is read-only"}
        if path not in routes:
            return HTTPStatus.NOT_FOUND, {"why": f"unknown path; use one of {', '.join(sorted(routes))}"}
        if environ.get("SSL_CLIENT_S_DN_OU") == SCRAPER:
            self._monitor.scraped_at[str(environ.get("REMOTE_ADDR"))] = time.monotonic()
        try:
            return HTTPStatus.OK, routes[path](dict(parse_qsl(str(environ.get("QUERY_STRING", "")))))
        except ValueError as error:
            return HTTPStatus.BAD_REQUEST, {"why": str(error)}
        except Exception as error:  # always respond
            self._monitor.journal.problem(f"answering {path}", f"{type(error).__name__}: {error}")
            return HTTPStatus.INTERNAL_SERVER_ERROR, {"why": f"{type(error).__name__}: {error}"}
