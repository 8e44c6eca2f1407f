"""The context of every step of a migration: this node, the two servers and the state."""

from __future__ import annotations

import hashlib
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Protocol

import psycopg
from psycopg.conninfo import conninfo_to_dict, make_conninfo

from primacy.node.migrate import catalog
from primacy.node.migrate.errors import MigrationFailed
from primacy.node.migrate.recording import Recorder
from primacy.node.migrate.server import Server, Side
from primacy.node.migrate.state import Migration, Options, Store
from primacy_base.common.files import write_if_other


class Gate(Protocol):
    """Stops and admits one side's clients. A switch calls `close` and `give`, then the other's `open`.

    Every method raises MigrationFailed, and can be repeated by another process after a crash.
    """

    def close(self) -> None:
        """Stop this side's clients, until `reopen` or `give`."""

    def reopen(self) -> bool:
        """Undo `close`. False if `give` has taken effect; after True, no earlier `give` can."""

    def give(self) -> None:
        """Give the clients up. Fails unless they have been stopped without a break since `close`."""

    def open(self) -> None:
        """Admit the clients that the other side has given up."""


@dataclass(frozen=True, slots=True)
class Node:
    """The target's node on which this program runs."""

    local: str  # a superuser's connection string
    bin_dir: Path
    data_dir: Path
    socket_dir: Path
    run_dir: Path
    address: Callable[[Options], str]  # at which the source reaches whichever node is the primary
    generation_gates: Callable[[], tuple[Gate, Gate]]  # the other generation's, and this one's
    recorder: Recorder = field(default_factory=Recorder)
    program: str = "primacy"  # how an operator's commands for this generation begin

    def target(self) -> Server:
        return Server("target", self.local, self.program)

    def source(self, options: Options) -> Server:
        """Return the source. Its certificate authority goes to a file, which subscriptions read too."""
        try:
            fields = conninfo_to_dict(options.source or self.local)
        except psycopg.Error:  # its message may quote the password
            hint = "Write it as postgresql://USER@HOST:PORT/DATABASE, or as host=HOST user=USER."
            raise MigrationFailed("BadSource", "the source is not a connection string", hint) from None

        if options.source_ca:
            digest = hashlib.sha256(options.source_ca.encode()).hexdigest()[:12]
            path = self.socket_dir / f".migration-{digest}.crt"
            write_if_other(path, options.source_ca)
            fields["sslrootcert"] = str(path)
        return Server("source", make_conninfo("", **fields))


def other(side: Side) -> Side:
    return "target" if side == "source" else "source"


class Work:
    def __init__(self, node: Node, target: Server, state: Migration) -> None:
        self.node = node
        self.target = target
        self.source = node.source(state.options)
        self.state = state
        self.store = Store(target)

    @property
    def servers(self) -> tuple[Server, Server]:
        return self.source, self.target

    def server(self, side: Side) -> Server:
        return self.source if side == "source" else self.target

    @property
    def publisher(self) -> Server:
        """The side that has the clients."""
        return self.server(self.state.clients_on)

    @property
    def subscriber(self) -> Server:
        return self.server(other(self.state.clients_on))

    @property
    def is_replicating(self) -> bool:
        return self.state.clients_on == "source" or self.state.options.reverse

    def identities(self) -> dict[str, str]:
        return {server.side: server.identity(self.state.names[0]) for server in self.servers}

    def shapes(self) -> dict[str, str]:
        shapes = {}
        for server in self.servers:
            for database in self.state.names:
                session = server.session(database)
                shapes[str(session)] = catalog.shape(session)
        return shapes

    def save(self, step: str = "") -> None:
        self.state.step = step
        self.store.save(self.state)

    def close(self) -> None:
        self.source.close()
        self.target.close()
