"""`failover-pool-watch`: runs alongside a pooler, or closes its idle connections once."""

from __future__ import annotations

import argparse
import os
import threading
import time
import traceback
from collections.abc import Callable, Collection
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

from ...common import sockets
from ...common.logfmt import line
from . import pooler, server, silence, watch
from .hang import HangWatch
from .pause import Pause
from .silence import Silence
from .waiting import Waiting


@dataclass(frozen=True, slots=True)
class Address:
    """A PostgreSQL address that this host's pooler connects to. Implements `watch.PoolerHost`."""

    host: str
    port: int
    silence: Silence | None = None  # set for readers only

    @property
    def is_reader(self) -> bool:
        return self.silence is not None

    def connect(self) -> watch.Held:
        try:
            held = server.Connection(self.host, self.port)
        except OSError as error:
            if self.silence and isinstance(error, TimeoutError):
                self.silence.record_timeout()
            raise
        if self.silence:
            self.silence.record_success()
        return held

    def connections(self, to: watch.Server) -> Collection[sockets.Connection]:
        return sockets.leading_to(to.address, self.port)

    def end(self, found: Collection[sockets.Connection]) -> int:
        return sockets.end(found)

    def follow(self) -> None:
        watch.follow(self, time.monotonic, time.sleep, self._log)

    def _log(self, moved: watch.Moved) -> None:
        print(line("address-moved", {"address": self.host, "ended": moved.ended}))


@dataclass(frozen=True, slots=True)
class Writer(Address):
    """The writer address of a PgBouncer that is paused during a switchover."""

    secret: Path | None = None
    pause: Pause = field(default_factory=Pause)

    def connect(self) -> watch.Held:
        try:
            return Listening(server.Connection(self.host, self.port, self.secret), self.pause)
        except watch.LoginRefused as error:
            self.pause.cannot_begin(str(error))
            return Listening(server.Connection(self.host, self.port), self.pause)


@dataclass(frozen=True, slots=True)
class Listening:
    """A connection that pauses PgBouncer when a switchover is announced. Implements `watch.Held`."""

    connection: server.Connection
    pause: Pause

    @property
    def server(self) -> watch.Server:
        return self.connection.server

    def wait(self, limit_s: float) -> watch.End:
        """Resume clients, since the caller has closed the stale connections, and wait for the next change."""
        self.pause.ends()
        try:
            return self.connection.wait(limit_s, self.pause.begins)
        finally:
            self.pause.extend(self.connection.hold_s)

    def close(self) -> None:
        self.connection.close()


def reader(host: str, port: int) -> Address:
    def on_blocked(address: str) -> None:
        """Terminate the connections to an unreachable reader, so that no session waits for them."""
        sockets.end(sockets.leading_to(address, port))

    return Address(host, port, Silence(host, port, on_blocked))


def run(work: Callable[[], None]) -> None:
    """Run `work`, and exit the whole process if it fails. systemd restarts it."""
    try:
        work()
    except BaseException:
        traceback.print_exc()
        os._exit(1)


def main() -> None:
    parser = argparse.ArgumentParser(
        prog="failover-pool-watch",
        description="Terminate a pooler's connections to a server whose address has moved to another server.",
    )
    parser.add_argument("--port", type=int, default=5432, help="PostgreSQL's port")
    parser.add_argument("--writer", metavar="HOST", action="append", default=[], help="a read-write backend")
    parser.add_argument("--reader", metavar="HOST", action="append", default=[], help="a read-only backend")
    parser.add_argument(
        "--login",
        metavar="FILE",
        type=Path,
        help="password file of the role primacy_pool_watch, to pause PgBouncer during a switchover",
    )
    parser.add_argument("--resume", action="store_true", help="resume a PgBouncer left paused, and exit")
    parser.add_argument("--clients-port", type=int, help="the pooler's client port, for --metrics")
    parser.add_argument(
        "--kill-hung",
        nargs=2,
        metavar=("UNIT", "PORT"),
        help="kill the pooler's systemd unit if it accepts no client at its port although it has room",
    )
    parser.add_argument("--certificate", type=Path, help="the pooler's certificate, for --metrics")
    parser.add_argument("--metrics", metavar="FILE", type=Path, help="write the metrics here")
    parser.add_argument(
        "--forget",
        action="store_true",
        help="close pgpool's cached connections after a password change, and exit",
    )
    args = parser.parse_args()
    if args.forget:
        print(line("forgotten", {"children": pooler.replace_waiting()}))
        return
    if args.resume or args.login:
        pooler.resume()
    if args.resume:
        return
    hosts = [
        Writer(host, args.port, secret=args.login) if args.login else Address(host, args.port)
        for host in args.writer
    ]
    hosts += [reader(host, args.port) for host in args.reader]
    if not hosts:
        parser.error("one of --writer, --reader and --forget is required")
    if args.reader:
        silence.forget_all()
    work: list[Callable[[], None]] = [host.follow for host in hosts]
    work += [partial(silence.keep_probing, host, args.port) for host in args.reader]
    if args.metrics:
        work.append(Waiting(args.clients_port, args.metrics, certificate=args.certificate).watch)
    if args.kill_hung:
        unit, port = args.kill_hung
        work.append(HangWatch(unit, int(port)).watch)
    for each in work:
        threading.Thread(target=run, args=(each,)).start()


if __name__ == "__main__":
    main()
