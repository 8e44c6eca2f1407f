"""The paths of PostgreSQL on this node, and its connections to the other members."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path

from failover_agent.core.regions.partner import qualified
from failover_agent.errors import PostgresFailed

SUPERUSER = "postgres"
REPLICATOR = "replicator"
REWINDER = "rewinder"
MIGRATOR = "primacy_migration"
MOVER = "primacy_move_in"  # observes the source of a physical migration, with the rewind role's password
RESERVED_FOR = "pg_use_reserved_connections"  # PostgreSQL's own role
RESERVES_SINCE = 16

# Keepalives for connections that send nothing, such as a clone. No tcp_user_timeout: Linux also counts it
# while the peer merely pauses, and a WAL receiver has wal_receiver_timeout.
_KEEPALIVE = "keepalives=1 keepalives_idle=3 keepalives_interval=1 keepalives_count=3 connect_timeout=3"


@dataclass(frozen=True, slots=True)
class PostgresPlan:
    node: str
    version: int
    bin_dir: Path
    data_dir: Path
    config_file: Path
    agent_config_file: Path
    user: str
    socket_dir: Path
    port: int
    replication_port: int
    members: Mapping[str, str]  # name → address; without the replicas (S11)
    tls_ca: Path
    replication_secret: Path
    rewind_secret: Path
    run_dir: Path
    state_dir: Path
    client_cert: Path | None = None
    replicas: tuple[str, ...] = ()  # their names
    cluster: str = ""
    partners: Mapping[str, str] = field(default_factory=dict)  # qualified name → address
    # those of `partners` that are a migration's source: name → libpq's address, port and TLS settings
    foreign: Mapping[str, str] = field(default_factory=dict)
    timeline_parity: int | None = None  # the parity of this cluster's timelines, if it has a partner (X4)

    @property
    def wal_dir(self) -> Path:
        return self.data_dir / "pg_wal"

    @property
    def standby_signal(self) -> Path:
        return self.data_dir / "standby.signal"

    @property
    def slots_config_file(self) -> Path:
        """Included by agent.conf, but separate, so that changing slots cannot bring an upstream back."""
        return self.agent_config_file.with_name("slots.conf")

    @property
    def slot_limit_file(self) -> Path:
        """Included by postgresql.conf, unless the inventory sets max_slot_wal_keep_size."""
        return self.agent_config_file.with_name("slot_limit.conf")

    @property
    def brings_logical_slots(self) -> bool:
        """True from PostgreSQL 17, whose standbys synchronize the logical slots marked `failover`."""
        return self.version >= 17

    @property
    def passfile(self) -> Path:
        """The password file, next to agent.conf: PostgreSQL's user can read it, and it survives a reboot."""
        return self.agent_config_file.with_name("pgpass")

    @property
    def may_start(self) -> Path:
        """The file without which PostgreSQL's unit does not start (N1)."""
        return self.run_dir / "may-start"

    @property
    def nothing_to_restore(self) -> Path:
        """The file that makes restore_command return immediately (roles/postgresql)."""
        return self.socket_dir / ".nothing-to-restore"

    @property
    def sync_option(self) -> tuple[str, ...]:
        """The sync option of pg_rewind and pg_basebackup: from PostgreSQL 17, one call per file system."""
        return ("--sync-method=syncfs",) if self.version >= 17 else ()

    @property
    def rewind_option(self) -> tuple[str, ...]:
        """The option that gives pg_rewind the configuration file, which it rejects before PostgreSQL 15.

        It needs the file only for crash recovery, which is done beforehand, and for `--restore-target-wal`.
        """
        return (f"--config-file={self.config_file}",) if self.version >= 15 else ()

    def program(self, name: str) -> str:
        return str(self.bin_dir / name)

    def conninfo(self, upstream: str, *, user: str, application_name: str, database: str = "") -> str:
        """Return the connection string for another member's replication port, without a password."""
        address = self.members.get(upstream) or self.partners.get(upstream)
        if address is None:
            raise PostgresFailed(
                f"{upstream!r} is not among the members {', '.join(sorted(self.members))}",
                hint="Run `primacy apply` on the controller, so that every node knows every other.",
            )
        if upstream in self.partners:  # never the name of one of its synchronous standbys (X5)
            application_name = application_name.removesuffix(self.node) + qualified(self.cluster, self.node)
        login = f"user={user} application_name={application_name} passfile={self.passfile}"
        if upstream in self.foreign:
            parts = [f"host={address} {self.foreign[upstream]} {login}", _KEEPALIVE]
        else:
            tls = f"sslmode=verify-ca sslrootcert={self.tls_ca}"
            parts = [f"host={address} port={self.replication_port} {login} {tls}", _KEEPALIVE]
        if self.client_cert and upstream not in self.foreign:
            parts.append(f"sslcert={self.client_cert} sslkey={self.client_cert.with_suffix('.key')}")
        if database:
            parts.append(f"dbname={database}")
        return " ".join(parts)

    def member_at(self, address: str) -> str:
        """Name of the member or partner's node with this address; empty when there is none."""
        return next((name for name, own in {**self.members, **self.partners}.items() if own == address), "")
