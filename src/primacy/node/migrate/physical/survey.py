"""Reads from the source's servers, with the operator's login, all that `check` judges and `start` records."""

from __future__ import annotations

import contextlib
import json
import socket
import tempfile
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from typing import Any

import psycopg
from psycopg.conninfo import conninfo_to_dict
from psycopg.rows import dict_row

from primacy.node.indexes import probes
from primacy.node.migrate.errors import MigrationFailed
from primacy.node.upgrade.findings import one_line
from primacy_base.common import adopted_settings, session_options
from primacy_base.common.database_names import CONNECTABLE
from primacy_base.hosts import collations

Json = dict[str, Any]
Connection = psycopg.Connection[Any]

CONNECT_S = 10
APPLICATION = "primacy-migrate"
# Patroni keeps a copy of its cluster's settings in every data directory.
PATRONI = "SELECT convert_from(pg_read_binary_file('patroni.dynamic.json', 0, 1 << 20, true), 'UTF8')"
# One that uses the Unix socket has no address.
STANDBYS = """
SELECT r.application_name AS name, coalesce(host(r.client_addr), 'localhost') AS address
  FROM pg_stat_replication r JOIN pg_stat_activity a USING (pid)
 WHERE a.datid IS NULL AND r.state IN ('streaming', 'catchup')
"""
_SERVER = f"""
SELECT pg_is_in_recovery() AS in_recovery, version() AS version,
       (SELECT system_identifier::text FROM pg_control_system()) AS system_identifier,
       coalesce((SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()), false) AS ssl,
       (SELECT json_object_agg(name, setting) FROM pg_settings) AS settings,
       (SELECT coalesce(json_agg(s), '[]') FROM ({STANDBYS}) s) AS standbys,
       (SELECT coalesce(json_agg(json_build_object('name', slot_name, 'type', slot_type,
                                                   'active', active, 'plugin', plugin)), '[]')
          FROM pg_replication_slots WHERE NOT temporary) AS slots
"""
_CLUSTER = f"""
SELECT ({adopted_settings.CONFIGURED}) AS configured,
       (SELECT json_object_agg(lower(name), json_build_object(
                 'value', CASE WHEN source IN ('default', 'override') THEN reset_val ELSE boot_val END,
                 'default', boot_val, 'type', vartype, 'unit', unit,
                 'is_list', name ~ '_libraries$|^(DateStyle|search_path)$'))
          FROM (SELECT name, source, vartype, unit, coalesce(reset_val, '') AS reset_val,
                       coalesce(boot_val, '') AS boot_val FROM pg_settings) s) AS parameters,
       (SELECT coalesce(json_agg(r), '[]') FROM pg_hba_file_rules r WHERE error IS NULL) AS hba,
       (WITH RECURSIVE m (login, role) AS (
          SELECT rolname, oid FROM pg_roles WHERE rolcanlogin
           UNION SELECT login, roleid FROM m JOIN pg_auth_members ON member = role)
        SELECT json_object_agg(login, roles)
          FROM (SELECT login, array_agg(pg_get_userbyid(role)) AS roles FROM m GROUP BY 1) g) AS logins,
       (SELECT json_object_agg(rolname, json_build_object(
                 'SUPERUSER', rolsuper, 'CREATEDB', rolcreatedb, 'CREATEROLE', rolcreaterole,
                 'LOGIN', rolcanlogin, 'REPLICATION', rolreplication, 'BYPASSRLS', rolbypassrls))
          FROM pg_roles) AS attributes,
       ARRAY(SELECT subname::text FROM pg_subscription WHERE subenabled) AS subscriptions,
       ARRAY(SELECT DISTINCT concat(usename, ' (' || nullif(application_name, '') || ')')
               FROM pg_stat_activity
              WHERE backend_type = 'client backend' AND application_name !~* '^(primacy|patroni|pg_cron)'
                AND coalesce(client_addr << '127.0.0.0/8' OR client_addr = '::1', true)) AS local_sessions,
       (SELECT json_object_agg(rolname, json_build_object('password', coalesce(rolpassword, ''),
                                                          'login', rolcanlogin, 'superuser', rolsuper))
          FROM pg_authid) AS roles,
       (SELECT json_agg(DISTINCT locale) FROM pg_database, unnest(ARRAY[datcollate, datctype]) locale)
         AS locales,
       (SELECT coalesce(json_agg(pg_tablespace_location(oid)), '[]') FROM pg_tablespace
         WHERE pg_tablespace_location(oid) ~ '^/') AS tablespaces,
       (SELECT json_object_agg(datname, pg_get_userbyid(datdba)) FROM pg_database) AS owners,
       (SELECT sum(pg_database_size(oid))::bigint FROM pg_database) AS bytes,
       ARRAY(SELECT DISTINCT concat(usename, ' from ', host(client_addr)) FROM pg_stat_activity
               LEFT JOIN pg_stat_ssl USING (pid)
              WHERE backend_type = 'client backend' AND application_name !~* '^(primacy|patroni)'
                AND NOT client_addr << '127.0.0.0/8' AND client_addr <> '::1'
                AND (NOT ssl OR usename = 'postgres') ORDER BY 1) AS unfit_sessions
"""
UNLOGGED = """
SELECT oid::regclass::text FROM pg_class c
 WHERE relpersistence = 'u' AND relkind IN ('r', 'S')
   AND NOT EXISTS (SELECT FROM pg_depend JOIN pg_class owner ON owner.oid = refobjid
                    WHERE (classid, objid, refclassid) = (c.tableoid, c.oid, c.tableoid)
                      AND c.relkind = 'S' AND owner.relpersistence = 'u')
"""
_DATABASE = rf"""
SELECT ARRAY(SELECT extname::text FROM pg_extension) AS extensions,
       ARRAY(SELECT DISTINCT probin FROM pg_proc
              WHERE prolang = (SELECT oid FROM pg_language WHERE lanname = 'c')) AS libraries,
       ARRAY({UNLOGGED}) AS unlogged,
       (SELECT json_object_agg(oid::regdictionary, coalesce(dictinitoption, '')) FROM pg_ts_dict)
         AS dictionaries,
       (SELECT coalesce(json_agg(json_build_object('name', srvname, 'hosts', coalesce(
                 (SELECT string_agg(option_value, ',') FROM pg_options_to_table(srvoptions)
                   WHERE option_name IN ('host', 'hostaddr', 'service')), ''))), '[]')
          FROM pg_foreign_server JOIN pg_foreign_data_wrapper w ON w.oid = srvfdw
         WHERE fdwvalidator::regproc::text ~ '(postgres|dblink)_fdw_validator$') AS foreign_servers,
       ARRAY(SELECT oid::regproc::text FROM pg_proc
              WHERE prosrc ~* 'dblink\w*\s*\(' AND prosrc ~* 'dbname\s*='
                AND prosrc !~* 'host(addr)?\s*=(?!\s*(localhost|127\.|::1|/))') AS local_dblinks
"""
_JOBS = """
SELECT coalesce(to_jsonb(j) ->> 'jobname', jobid::text) AS name, nodename AS host, nodeport AS port, command
  FROM cron.job j WHERE active
"""


@dataclass(frozen=True, slots=True)
class Request:
    """The standard input of `check` and `start`."""

    source: str = field(repr=False)  # a connection string with all servers, and a superuser's password
    source_ca: str = ""  # PEM
    ignore: tuple[str, ...] = ()
    secrets_dir: str = ""  # on the controller, for hints
    # By role, for the cluster's own and for the inventory's: the name of its password file, and the password.
    own_roles: dict[str, tuple[str, str]] = field(default_factory=dict, repr=False)
    declared_roles: dict[str, tuple[str, str]] = field(default_factory=dict, repr=False)
    declared_owners: dict[str, str] = field(default_factory=dict)  # by database
    wal_level: str = "replica"  # the inventory's


@dataclass(frozen=True, slots=True)
class Address:
    host: str
    address: str
    port: int

    def __str__(self) -> str:
        return f"{self.host}:{self.port}"


@dataclass(frozen=True, slots=True)
class Survey:
    servers: dict[Address, Json]  # the rows of _SERVER
    primary: Address
    cluster: Json  # the row of _CLUSTER
    databases: dict[str, Json]  # the rows of _DATABASE
    collations: list[collations.Collation]
    patroni: Json | None  # its dynamic configuration
    jobs: list[Json]  # the rows of _JOBS

    @property
    def settings(self) -> dict[str, str]:
        """The primary's current settings."""
        return dict(self.servers[self.primary]["settings"])

    def unlisted(self, nodes: Iterable[str]) -> list[tuple[Address, Json]]:
        """Return each standby that is neither listed nor at one of these addresses, after its upstream."""
        expected = {*nodes, *(server.address for server in self.servers)}
        streams = ((server, one) for server, row in self.servers.items() for one in row["standbys"])
        return [(server, one) for server, one in streams if one["address"] not in expected]


class Source:
    """Opens sessions on each of the servers that `--from` lists."""

    def __init__(self, request: Request, authority: str) -> None:
        self._fields: Json = dict(conninfo_to_dict(request.source))
        self.servers = _addresses(self._fields)
        for key in ("host", "hostaddr", "port", "dbname", "target_session_attrs", "load_balance_hosts"):
            self._fields.pop(key, None)
        if request.source_ca:
            self._fields["sslrootcert"] = authority

    @property
    def sslmode(self) -> str:
        default = "verify-full" if self.trusts_system else "prefer"
        return str(self._fields.get("sslmode", default))

    @property
    def trusts_system(self) -> bool:
        return self._fields.get("sslrootcert") == "system"

    def connect(self, server: Address, **changes: Any) -> Connection:
        """Raises psycopg.Error."""
        where = {"host": server.host, "hostaddr": server.address, "port": server.port, "dbname": "postgres"}
        own = {"application_name": APPLICATION, "options": session_options.options()}
        fields: Json = {"connect_timeout": CONNECT_S, **self._fields, **where, **own, **changes}
        return psycopg.connect(**fields, autocommit=True)

    @contextlib.contextmanager
    def as_superuser(self, server: Address, database: str = "postgres") -> Iterator[Connection]:
        """Raises MigrationFailed, also for the statements of the block."""
        try:
            with contextlib.closing(self.connect(server, dbname=database)) as connection:
                if connection.info.parameter_status("is_superuser") != "on":
                    hint = (
                        "A physical migration creates roles, and reads all settings. Log in as a superuser."
                    )
                    raise MigrationFailed("BadSource", f"{connection.info.user} is not a superuser", hint)
                yield connection
        except psycopg.Error as error:
            hint = (
                "Every node must reach every server of the source. Check the routes, the source's security"
                " group and pg_hba.conf, and the password. If it has none, CREATE DATABASE postgres."
            )
            raise MigrationFailed("BadSource", f"{server}: {one_line(error)}", hint) from None


@contextlib.contextmanager
def opened(request: Request) -> Iterator[Source]:
    with tempfile.NamedTemporaryFile("w", prefix="source-ca-") as authority:
        authority.write(request.source_ca)
        authority.flush()
        yield Source(request, authority.name)


def _addresses(fields: Json) -> list[Address]:
    hosts = str(fields.get("host") or fields["hostaddr"]).split(",")
    addresses = str(fields.get("hostaddr") or fields["host"]).split(",")
    ports = str(fields.get("port") or "").split(",")
    if len(ports) == 1:
        ports *= len(hosts)
    if not len(hosts) == len(addresses) == len(ports) or not all(p.isdecimal() or not p for p in ports):
        raise MigrationFailed("BadSource", "--from needs one port, or one for each host", "Correct --from.")

    found = [
        Address(h, _resolved(a), int(p or 5432)) for h, a, p in zip(hosts, addresses, ports, strict=True)
    ]
    if len({one.address for one in found}) < len(found):
        hint = "List each server once, by its own address and not by a load balancer's or a virtual one."
        raise MigrationFailed("BadSource", "two of the servers in --from have the same address", hint)
    return found


def _resolved(host: str) -> str:
    try:
        return socket.gethostbyname(host)
    except (OSError, UnicodeError) as error:
        hint = "List the source's servers by their private IPv4 addresses."
        raise MigrationFailed("BadSource", f"a node cannot resolve {host}: {error}", hint) from None


def take(source: Source) -> Survey:
    """Raises MigrationFailed unless the servers are one primary and its standbys."""
    servers = {}
    for server in source.servers:
        with source.as_superuser(server) as connection:
            (servers[server],) = _rows(connection, _SERVER)
    primary = _primary(servers)

    with source.as_superuser(primary) as connection:
        (cluster,) = _rows(connection, _CLUSTER)
        names = [row["datname"] for row in _rows(connection, CONNECTABLE)]
        patroni = patroni_settings(connection)
        is_supported = connection.info.server_version >= 130000
        (libc,) = (connection.execute(probes.LIBC).fetchone() if is_supported else None) or (None,)

    def rows(query: str, database: str) -> list[Json]:
        with source.as_superuser(primary, database) as connection:
            return _rows(connection, query)

    in_use = collations.in_use(rows, f"glibc {libc or 'unknown'}")["collations"] if is_supported else []
    databases = {name: rows(_DATABASE, name)[0] for name in names}
    homes = (name for name, row in databases.items() if "pg_cron" in row["extensions"])
    jobs = [job for name in homes for job in rows(_JOBS, name)]
    return Survey(servers, primary, cluster, databases, in_use, patroni, jobs)


def patroni_settings(connection: Connection) -> Json | None:
    """Return Patroni's dynamic configuration; None if Patroni does not run this server."""
    (text,) = connection.execute(PATRONI).fetchone() or (None,)
    return dict(json.loads(text)) if text else None


def _primary(servers: dict[Address, Json]) -> Address:
    if len({row["system_identifier"] for row in servers.values()}) > 1:
        found = ", ".join(f"{server} has {row['system_identifier']}" for server, row in servers.items())
        hint = "List one primary and its physical standbys."
        raise MigrationFailed("BadSource", f"the servers have different system identifiers: {found}", hint)

    primaries = [server for server, row in servers.items() if not row["in_recovery"]]
    if len(primaries) != 1:
        hint = "List the primary and all its standbys. During a failover, wait and repeat the command."
        raise MigrationFailed("BadSource", f"{len(primaries)} of the servers in --from are primaries", hint)
    return primaries[0]


def _rows(connection: Connection, query: str) -> list[Json]:
    return connection.cursor(row_factory=dict_row).execute(query).fetchall()
