"""A migration under way, as a node sees it: the lease, the handover, and the servers of both sides."""

from __future__ import annotations

import contextlib
import socket
import time
import uuid
from collections.abc import Iterator

import psycopg
from psycopg.pq import PGconn, Ping

from failover_agent import paths
from failover_agent.adapters.aws.lease_store import open_store
from failover_agent.adapters.migration_source import MigrationSource, read_handover
from failover_agent.adapters.postgres.access import foreign, session
from failover_agent.adapters.postgres.plan import MOVER
from failover_agent.config import Config
from failover_agent.core.model import Fork, Pairing, Unknown
from failover_agent.core.regions import source
from failover_agent.core.regions.source import NOWHERE, Handover, SourceServer, State
from failover_agent.plans import postgres_plan
from primacy.node.control_client import ControlClient
from primacy.node.migrate.errors import MigrationFailed
from primacy.node.migrate.physical import fence, survey
from primacy.node.upgrade.findings import one_line

STORE_S = 5.0
START = "Run `primacy migrate start --physical --from SOURCE`."


class Move:
    """Every method that asks DynamoDB raises MigrationFailed if that does not answer."""

    def __init__(self, config: Config) -> None:
        if config.source is None:
            raise MigrationFailed("NoMigration", f"{config.node} knows of no physical migration", START)
        self.config = config
        self.plan = postgres_plan(config)
        self.control = ControlClient(config.run_dir / paths.CONTROL_SOCKET.name)
        self.addresses = config.source.by_name()
        self._store = open_store(config.partition, **config.store.model_dump(), timeout_s=STORE_S)
        self._source = MigrationSource(self.plan, config.source.system_identifier, self._store)

    def has_begun(self) -> bool:
        """False if the cluster is known to have no lease yet."""
        return self._store.read() is not None

    def pairing(self) -> Pairing:
        """Return this cluster's part, by a consistent read of its lease."""
        item = self._store.read()
        if isinstance(item, Unknown):
            raise _store_failed(item)
        if item is None or item.pairing is None:
            raise MigrationFailed("NotReady", "the copy has not begun", START)
        return item.pairing

    def handover(self) -> Handover | None:
        found = read_handover(self._store)
        if isinstance(found, Unknown):
            raise _store_failed(found)
        return found

    def record(
        self, before: Handover | None, state: State, term: int, end: Fork = NOWHERE
    ) -> Handover | None:
        """Replace the handover, and return the new one; None if it is no longer `before`."""
        new = Handover(state, term, uuid.uuid4().hex, end, int(time.time()))
        condition = before.to_record() if before else None
        written = self._store.replace_record(source.KEY, new.to_record(), before=condition)
        if written is True or self.handover() == new:  # a repeated request may have met its own write
            return new
        if isinstance(written, Unknown):
            raise _store_failed(written)
        return None

    def servers(self) -> fence.Seen:
        """Observe the source's servers."""
        return self._source.observe(self.addresses)

    def both_sides(self) -> tuple[fence.Seen, fence.Seen]:
        """Observe the source's servers and the nodes at once."""
        seen = self.observe(*self.addresses, *self.plan.members)
        return {name: seen[name] for name in self.addresses}, {name: seen[name] for name in self.plan.members}

    def accepts_sessions(self, name: str) -> bool:
        """Ask a server of the source as pg_isready does, without logging in."""
        where = session.elsewhere(self.plan, name, MOVER, MOVER, "postgres")
        return PGconn.ping(f"{where} connect_timeout={foreign.CONNECT_S}".encode()) == Ping.OK

    def primaries(self) -> list[str]:
        """Return the source's servers that answer as primaries."""
        return [one.name for one in answering(self.servers()) if one.is_primary]

    def observe(self, *names: str) -> fence.Seen:
        """Observe these servers or nodes."""
        return self._source.observe(names)

    def names(self, servers: fence.Seen) -> fence.Names:
        """Return which server each host and port means that the source's standbys follow."""
        names = {(host, s.port): name for name, s in self.addresses.items() for host in (s.host, s.address)}
        for one in answering(servers):
            for host, port in () if one.follows_us else set(one.upstreams) - set(names):
                with contextlib.suppress(OSError, UnicodeError, KeyError):
                    names[host, port] = names[socket.gethostbyname(host), port]
        return names

    @contextlib.contextmanager
    def session(self, name: str) -> Iterator[foreign.Connection]:
        """Raises MigrationFailed, also for the statements of the block."""
        try:
            with foreign.connected(self.plan, name) as connection:
                yield connection
        except psycopg.Error as error:
            hint = "Check that the server runs, and repeat the command."
            raise MigrationFailed("NotReady", f"{name}: {one_line(error)}", hint) from None

    def patroni(self, name: str) -> tuple[survey.Json | None, str]:
        """Return Patroni's dynamic configuration on a server, or None, and the name of its cluster."""
        with self.session(name) as connection:
            (scope,) = connection.execute("SHOW cluster_name").fetchone() or ("",)
            return survey.patroni_settings(connection), scope


def answering(seen: fence.Seen) -> list[SourceServer]:
    return [one for one in seen.values() if isinstance(one, SourceServer)]


def _store_failed(unknown: Unknown) -> MigrationFailed:
    hint = "Repeat the command once DynamoDB answers. Until it has succeeded, do not promote the source."
    return MigrationFailed("NotReady", f"DynamoDB does not answer: {unknown.why}", hint)
