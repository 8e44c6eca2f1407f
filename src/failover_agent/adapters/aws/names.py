"""Resolves the names of AWS's endpoints, and uses their last addresses while the resolver fails or hangs.

botocore has no hook for name resolution, so this stands in for `socket.getaddrinfo`, and passes all other
names on. Requests still name the host, so TLS verifies the certificate against the name, not the address.
"""

from __future__ import annotations

import contextlib
import ipaddress
import json
import socket
import threading
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from primacy_base.common import records

PATIENCE_S = 0.1  # with a lookup, if an earlier one has left addresses. A later answer serves the next call

Resolve = Callable[..., Sequence[tuple[Any, ...]]]


@dataclass(slots=True)
class _Lookup:
    began_at: float = field(default_factory=time.monotonic)
    ended: threading.Event = field(default_factory=threading.Event)
    error: OSError | None = None


class EndpointNames:
    """Any thread may call it. Each name has at most one lookup under way, on a thread of its own."""

    def __init__(self, resolve: Resolve = socket.getaddrinfo) -> None:
        self._resolve = resolve
        self._lock = threading.Lock()
        self._services: dict[str, str] = {}  # by name
        self._addresses: dict[str, list[str]] = {}
        self._lookups: dict[str, _Lookup] = {}  # the last of each name
        self._file: Path | None = None

    def add(self, service: str, url: str) -> None:
        """Take over the resolution of the URL's host, in this process."""
        name = urlsplit(url).hostname or ""
        if not _is_address(name):
            self._services[name] = service
            socket.getaddrinfo = self.getaddrinfo  # type: ignore[assignment]  # with wider types

    def keep_in(self, file: Path) -> None:
        """Pass the addresses on to the next process through this file, and take those of the previous one."""
        self._file = file
        with contextlib.suppress(OSError, ValueError), self._lock:
            saved = records.load(dict[str, list[str]], file)
            self._addresses = {name: list(filter(_is_address, some)) for name, some in saved.items()}

    def failure(self, service: str) -> str:
        """Return how the last lookup of one of the service's names failed; empty if none did."""
        for name, lookup in self._lookups.copy().items():
            if self._services[name] != service:
                continue
            if lookup.error is not None:
                return f"the resolver fails for {name}: {lookup.error.strerror or lookup.error}"
            if not lookup.ended.is_set():
                return f"the resolver does not answer for {name}"
        return ""

    def getaddrinfo(self, host: Any, port: Any, *hints: int, **named_hints: int) -> Sequence[tuple[Any, ...]]:
        """Like `socket.getaddrinfo`."""
        if host not in self._services:
            return self._resolve(host, port, *hints, **named_hints)

        lookup = self._start_lookup(host)
        patience_left_s = max(0.0, lookup.began_at + PATIENCE_S - time.monotonic())
        lookup.ended.wait(patience_left_s if self._addresses.get(host) else None)

        places: list[tuple[Any, ...]] = []
        for address in self._addresses.get(host, ()):
            with contextlib.suppress(socket.gaierror):  # it is of another family than the caller wants
                places += self._resolve(address, port, *hints, **named_hints)
        if not places:
            raise lookup.error or socket.gaierror(socket.EAI_NONAME, "No address of that family")
        return places

    def _start_lookup(self, name: str) -> _Lookup:
        with self._lock:
            lookup = self._lookups.get(name)
            if lookup is None or lookup.ended.is_set():
                lookup = _Lookup()
                threading.Thread(target=self._run, args=(name, lookup), name="resolver", daemon=True).start()
                self._lookups[name] = lookup
            return lookup

    def _run(self, name: str, lookup: _Lookup) -> None:
        try:
            places = self._resolve(name, None, type=socket.SOCK_STREAM)
            self._remember(name, [str(place[4][0]) for place in places])
        except OSError as error:
            lookup.error = error
        finally:
            lookup.ended.set()

    def _remember(self, name: str, addresses: list[str]) -> None:
        with self._lock:
            has_changed = self._addresses.get(name) != addresses
            self._addresses[name] = addresses
            if has_changed and self._file is not None:
                with contextlib.suppress(
                    OSError
                ):  # without the file, or with half of it, a start must resolve
                    self._file.write_text(json.dumps(self._addresses))


def _is_address(host: str) -> bool:
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return False
    return True


ENDPOINT_NAMES = EndpointNames()
