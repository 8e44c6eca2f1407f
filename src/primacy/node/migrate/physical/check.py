"""`check --physical`: names all that would keep the source from moving in, and back. It changes nothing.

It runs on every node, because each must reach the source and run its data.
"""

from __future__ import annotations

import platform
import re
import shutil
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path

import psycopg

from failover_agent.adapters.postgres.access.foreign import RECOVERY_TARGETS, SLOT, fields_of
from failover_agent.adapters.postgres.plan import MOVER, REPLICATOR, REWINDER, SUPERUSER
from failover_agent.adapters.postgres.rebuild.space import SPARE
from failover_agent.config import Config
from failover_agent.core.replication.slots import slot_name
from failover_agent.plans import postgres_plan
from primacy.node.migrate.errors import MigrationFailed
from primacy.node.migrate.physical import description, indexes, patroni
from primacy.node.migrate.physical.survey import Address, Json, Request, Source, Survey
from primacy.node.upgrade.findings import Finding, listed, one_line, refusal, warning
from primacy_base.common import scram
from primacy_base.common.units import size
from primacy_base.hosts import make_locales

# Their errors name a loss or a risk that the operator can judge. The others would stop the move halfway.
IGNORABLE = (
    "standbys",
    "collation",
    "unlogged",
    "logical_slots",
    "md5",
    "passwords",
    "owners",
    "disk",
    "reverse",
    "synchronous",
    "jobs",
    "loopback",
    "dictionaries",
)
OLDEST = 14
KEPT_FOR_SLOTS_MIB = 128  # Patroni's default
LOGICAL = "Move by logical replication instead: omit --physical."
# The role is missing or has no password yet, but pg_hba.conf has let it try.
_IS_ADMITTED = re.compile(
    r'role "\w+" (does not exist|is not permitted to log in)|must be superuser or repl|to start WAL sender'
)
_ASKS_ELSEWHERE = re.compile("LDAP|PAM|RADIUS")  # in every language
_BUILD = {"block_size": "8192", "segment_size": "131072", "wal_block_size": "8192"}
# The endings of the file that an option of a text search dictionary names.
_DICTIONARY_FILES = {
    "dictfile": ("dict", "ths"),
    "afffile": ("affix",),
    "stopwords": ("stop",),
    "synonyms": ("syn",),
    "rules": ("rules",),
}
_QUOTED_OR_COMMENT = re.compile(
    r"""(?s)(\$\w*\$).*?\1|\b[Ee]'(?:\\.|''|[^'\\])*'|'[^']*'|"[^"]*"|--[^\n]*|/\*.*?\*/"""
)

Findings = Iterator[Finding]


@dataclass(frozen=True, slots=True)
class Case:
    config: Config
    request: Request
    source: Source
    survey: Survey
    own_identifier: str  # of the lease; empty if the cluster has no database

    def setting(self, name: str, value: object, *, restarts: bool = False) -> str:
        """Return how to change a setting on all of the source's servers."""
        if self.survey.patroni is None:
            then = "restart it, the standbys first" if restarts else "SELECT pg_reload_conf()"
            return f"On each server of the source: ALTER SYSTEM SET {name} = '{value}'; then {then}."
        restart = f" && patronictl restart {self.survey.settings['cluster_name']}" if restarts else ""
        return f"Run: patronictl edit-config --force --pg {name}={value}{restart}"


def check(case: Case) -> list[Finding]:
    if unknown := sorted(set(case.request.ignore) - set(IGNORABLE)):
        hint = f"Only these can be ignored: {', '.join(IGNORABLE)}."
        raise MigrationFailed("Refused", f"the check {unknown[0]} cannot be ignored", hint)

    parts = (_this_cluster, _build, _standbys, _names, _settings, _slot, _roles, _owners, _logins)
    more = (
        _recovery,
        _synchronous,
        _reverse,
        _locales,
        _collations,
        _extensions,
        _dictionaries,
        _storage,
        _losses,
        _logical_slots,
        _clients,
        _jobs,
        _links,
    )
    return [_as_ignored(one, case.request) for part in (*parts, *more) for one in part(case)]


def _as_ignored(finding: Finding, request: Request) -> Finding:
    if finding.check in request.ignore:
        return replace(finding, severity="warning")
    if finding.severity == "error" and finding.check in IGNORABLE:
        return replace(finding, hint=f"{finding.hint}\nTo accept this, add --ignore {finding.check}.")
    return finding


def _this_cluster(case: Case) -> Findings:
    theirs = case.survey.servers[case.survey.primary]["system_identifier"]
    begun = case.config.source.system_identifier if case.config.source else ""
    if (begun and begun != theirs) or (not begun and case.own_identifier):
        hint = (
            "A physical migration needs a cluster without a database. Build one: set primacy_move_in: true in"
            " a new inventory before its first `primacy apply`."
        )
        yield refusal("cluster", case.config.cluster, "already has other data", hint)


def _build(case: Case) -> Findings:
    ours = case.config.postgres.version
    theirs = int(case.survey.settings["server_version_num"]) // 10000
    if theirs != ours:
        hint = f"Build the cluster with postgresql_version: {theirs}, and upgrade it afterwards. {LOGICAL}"
        yield refusal("version", "the source", f"is PostgreSQL {theirs}, and this cluster {ours}", hint)

    if theirs < OLDEST:
        value = f"is PostgreSQL {theirs}, whose pg_rewind cannot rewind a node to a standby leader"
        yield refusal("version", "the source", value, LOGICAL)

    built_for = re.search(r" on (\w+)-", case.survey.servers[case.survey.primary]["version"])
    if built_for and built_for[1] != platform.machine():
        value = f"runs on {built_for[1]}, and this cluster on {platform.machine()}"
        hint = f"Build the cluster with instances of the source's architecture. {LOGICAL}"
        yield refusal("architecture", "the source", value, hint)

    for name, value in _BUILD.items():
        if case.survey.settings[name] != value:
            yield refusal("architecture", name, f"is {case.survey.settings[name]}, not {value}", LOGICAL)


def _standbys(case: Case) -> Findings:
    """Name what might be a standby that is not listed. The switch would not fence it."""
    hint = "Add it to --from, unless it can never be promoted, like a backup tool."
    for server, standby in case.survey.unlisted(member.address for member in case.config.members):
        value = f"streams from {server} to {standby['address']}, and is not listed"
        yield refusal("standbys", f"standby {standby['name']}", value, hint)

    listed_hosts = {server.address for server in case.survey.servers}
    streams = (standby for row in case.survey.servers.values() for standby in row["standbys"])
    if sum(standby["address"] in listed_hosts for standby in streams) >= len(listed_hosts):
        yield refusal("standbys", "a standby", "shares the address of a listed server", hint)

    # Patroni keeps a slot on the primary also for a member that streams from another standby.
    in_use = {slot["name"] for row in case.survey.servers.values() for slot in row["slots"] if slot["active"]}
    for slot in case.survey.servers[case.survey.primary]["slots"]:
        if slot["type"] == "physical" and slot["name"] not in (*in_use, SLOT):
            hint = "Start that standby, and list it in --from. If it is gone for good, remove its slot."
            yield refusal("standbys", f"slot {slot['name']}", "is idle, so a standby may be down", hint)


def _names(case: Case) -> Findings:
    """A standby with a node's name would acknowledge this cluster's commits in its place (X5)."""
    used = set()
    for row in case.survey.servers.values():
        conninfo = fields_of(row["settings"].get("primary_conninfo", ""))
        used |= {slot_name(str(conninfo.get("application_name", "")).lower())}
        used |= {slot_name(one["name"].lower()) for one in row["standbys"]}
        if case.survey.patroni is not None:  # only the slots on its standbys show the leader's name
            used |= {slot_name(one["name"]) for one in row["slots"]}

    for member in case.config.members:
        if slot_name(member.name) in used:
            hint = "Rename it: `name` in its patroni.yml, or application_name in its primary_conninfo."
            yield refusal("names", f"the source's {member.name}", "has the name of a node here", hint)


def _settings(case: Case) -> Findings:
    for server, row in case.survey.servers.items():
        if "on" not in (row["settings"]["data_checksums"], row["settings"]["wal_log_hints"]):
            value = "has neither data checksums nor wal_log_hints, one of which pg_rewind needs"
            yield refusal("hints", str(server), value, case.setting("wal_log_hints", "on", restarts=True))

        if row["settings"]["full_page_writes"] != "on":
            value = "has full_page_writes = off, so no node could be rewound, or cloned from another"
            yield refusal("full_page_writes", str(server), value, case.setting("full_page_writes", "on"))

        if row["settings"]["hot_standby"] != "on":
            value = "has hot_standby = off, so it could not show the switch that it follows"
            yield refusal("hot_standby", str(server), value, case.setting("hot_standby", "on", restarts=True))

    if case.survey.settings["wal_level"] == "minimal":  # first: with it, a server with senders does not start
        hint = case.setting("wal_level", "replica", restarts=True)
        yield refusal("wal_level", "wal_level", "is minimal, so nothing can follow the source", hint)

    # This cluster runs with the source's value. A clone takes two senders.
    needed = 2 * max(len(case.survey.servers), len(case.config.members)) + 2
    if int(case.survey.settings["max_wal_senders"]) < needed:
        value = f"is {case.survey.settings['max_wal_senders']}, and {needed} are needed"
        yield refusal(
            "senders", "max_wal_senders", value, case.setting("max_wal_senders", needed, restarts=True)
        )

    if "repmgr" in case.survey.settings["shared_preload_libraries"]:
        hint = "Before the switch, run `repmgr service pause`, and disable repmgrd on every server."
        yield warning("repmgr", "repmgr", "is not loaded here, and must not promote a standby there", hint)


def _slot(case: Case) -> Findings:
    settings = case.survey.settings
    slots = [slot["name"] for slot in case.survey.servers[case.survey.primary]["slots"]]
    room = len({*slots, SLOT}) + 1  # pg_basebackup takes one too
    if int(settings["max_replication_slots"]) < room:
        hint = case.setting("max_replication_slots", room + 2, restarts=True)
        yield refusal("slot", "max_replication_slots", f"leaves no room for the slot {SLOT}", hint)

    if settings.get("max_slot_wal_keep_size") == "-1":
        value = "is unlimited, so the source's disk may fill while the copy lasts or this cluster is down"
        hint = f"Choose what its volume can spare. {case.setting('max_slot_wal_keep_size', '50GB')}"
        yield warning("slot", "max_slot_wal_keep_size", value, hint)

    config = case.survey.patroni
    if config is None:
        return
    if changes := patroni.rename_slots(config):
        hint = f"Run this first: {patroni.edit_config(settings['cluster_name'], changes)}"
        yield refusal("patroni", "Patroni", "has its slots under an older key, and ignores `slots`", hint)
    uses_slots = (config.get("postgresql") or {}).get("use_slots", True)
    if SLOT not in (config.get("slots") or {}) or not uses_slots:
        turn_on = "" if uses_slots else " --set postgresql.use_slots=true"
        hint = f"Run: patronictl edit-config --force --set slots.{SLOT}.type=physical{turn_on}"
        hint += (
            "\nIf Patroni no longer runs the source, remove patroni.dynamic.json from its data directories."
        )
        yield refusal("slot", f"slot {SLOT}", "is not declared in Patroni, which would drop it", hint)
    if config.get("pause"):
        hint = "Run: patronictl resume"
        if config.get("standby_cluster"):  # then that would stop the primary without a checkpoint
            hint = "Its demotion has begun. `primacy migrate back --yes` prints how to undo that."
        yield refusal("patroni", "Patroni", "is paused, and would demote no primary", hint)


def _roles(case: Case) -> Findings:
    roles = case.survey.cluster["roles"]
    if SUPERUSER not in roles:
        hint = (
            "`start` creates it without a password, so only a rule with trust, peer or cert admits it there."
        )
        yield warning("roles", f"role {SUPERUSER}", "is missing, and the agents need it as a superuser", hint)
    elif not (roles[SUPERUSER]["superuser"] and roles[SUPERUSER]["login"]):
        hint = f"The agents log in with it. On the source: ALTER ROLE {SUPERUSER} SUPERUSER LOGIN;"
        yield refusal("roles", f"role {SUPERUSER}", "is not a superuser that can log in", hint)

    for role in (REPLICATOR, REWINDER):
        file, password = case.request.own_roles[role]
        stored = roles.get(role, {}).get("password", "")
        if stored.startswith("md5") or not password.isascii():
            hint = (
                "Give it an ASCII password with SCRAM. On the source, in psql:"
                f" SET password_encryption = 'scram-sha-256'; \\password {role}"
            )
            yield refusal("roles", f"role {role}", "has a password that the nodes cannot use", hint)
        elif stored and not scram.is_of(stored, password):
            value = "exists with another password, and changing that would cut off the source's standbys"
            yield refusal("roles", f"role {role}", value, _write_password(case, file))

    for role, (file, password) in case.request.declared_roles.items():
        stored = roles.get(role, {}).get("password", "")
        if stored and not (password.isascii() and scram.is_of(stored, password)):
            value = "is in postgresql_roles with another password, which `finish` would give it"
            hint = f"{_write_password(case, file)} Or declare only roles that the source lacks."
            yield refusal("passwords", f"role {role}", value, hint)

    if md5 := sorted(name for name, role in roles.items() if role["login"] and role["password"][:3] == "md5"):
        hint = "Set each password again. In psql: SET password_encryption = 'scram-sha-256'; \\password ROLE"
        yield refusal("md5", f"roles {listed(md5)}", "have MD5 passwords, and cannot log in here", hint)


def _owners(case: Case) -> Findings:
    for database, declared in case.request.declared_owners.items():
        if (owner := case.survey.cluster["owners"].get(database, declared)) != declared:
            value = f"belongs to {owner}, and `finish` would give it to {declared}"
            hint = f"Declare it in postgresql_databases with owner: {owner}."
            yield refusal("owners", f"database {database}", value, hint)


def _write_password(case: Case, file: str) -> str:
    return f"Write its current password into {case.request.secrets_dir}/passwords/{file}."


def _logins(case: Case) -> Findings:
    """Try the agents' logins, which tests pg_hba.conf even before the roles exist."""
    sslmode = description.sslmode(case.source, case.survey)
    if sslmode == "disable":
        hint = "Set ssl = on, with a certificate, on every server of the source."
        yield warning("tls", "the source", "is reached without TLS, so its data travels unencrypted", hint)

    kind = "host" if sslmode == "disable" else "hostssl"
    lines = "".join(
        f"\n  {kind} {what} {member.address}/32 scram-sha-256"
        for member in case.config.members
        for what in (f"replication {REPLICATOR}", f"postgres {REWINDER},{MOVER}")
    )
    where = "pg_hba.conf" if case.survey.patroni is None else "postgresql.pg_hba in Patroni's configuration"
    for server in case.survey.servers:
        if why := _why_not_admitted(case, server, sslmode):
            hint = f"Put these lines first in {where} on every server, and reload:{lines}"
            yield refusal("hba", str(server), why, hint)
            return


def _why_not_admitted(case: Case, server: Address, sslmode: str) -> str:
    for role, owner in ((REPLICATOR, REPLICATOR), (REWINDER, REWINDER), (MOVER, REWINDER)):
        login = {"user": role, "password": case.request.own_roles[owner][1], "sslmode": sslmode}
        try:
            case.source.connect(server, **login, replication=str(role == REPLICATOR).lower()).close()
        except psycopg.Error as error:
            was_asked = error.pgconn is not None and error.pgconn.used_password  # the text may be translated
            if not (was_asked or _IS_ADMITTED.search(str(error))) or _ASKS_ELSEWHERE.search(str(error)):
                return f"refuses role {role}: {one_line(error).rpartition('FATAL: ')[2]}"
    return ""


def _recovery(case: Case) -> Findings:
    """Name what would end a demoted server's recovery."""
    for server, row in case.survey.servers.items():
        for name in (name for name in RECOVERY_TARGETS if row["settings"][name]):
            value = f"has {name}, at which it could promote itself after the switch"
            hint = (
                f"There, run ALTER SYSTEM RESET {name}; or remove it from postgresql.conf. Then restart it."
            )
            yield refusal("recovery_target", str(server), value, hint)


def _synchronous(case: Case) -> Findings:
    """A node cannot take over from the source's primary, so it must not stand in for one of its standbys."""
    is_managed = patroni.manages_synchronous_standbys(case.survey.patroni)
    if "*" in case.survey.settings["synchronous_standby_names"] and not is_managed:
        value = "has *, so a node here could acknowledge a commit that the source's failover then loses"
        hint = "Name the source's own standbys in it, on each of its servers."
        if case.survey.patroni is not None:
            hint = "Run: patronictl edit-config --force --set synchronous_mode=true"
        yield refusal("synchronous", "synchronous_standby_names", value, hint)


def _reverse(case: Case) -> Findings:
    """Name what would keep the source from following this cluster, which `back` needs."""
    for server, row in case.survey.servers.items():
        if row["settings"]["recovery_target_timeline"] != "latest":
            hint = case.setting("recovery_target_timeline", "latest", restarts=True)
            yield refusal("reverse", str(server), "would not follow the timeline of the switch", hint)

        # Patroni follows with the login of its standbys. For a plain server, `switch` prints one.
        login = fields_of(row["settings"]["primary_conninfo"])
        if case.survey.patroni is None or not row["in_recovery"] or not login:
            continue
        where = "In postgresql.authentication.replication of every patroni.yml"
        if (
            not case.survey.cluster["roles"]
            .get(login.get("user"), {})
            .get("password", "")
            .startswith("SCRAM")
        ):
            hint = f"{where}, set a password, and give it to the role with SCRAM."
            yield refusal(
                "reverse", f"role {login.get('user')}", "has no password that the nodes accept", hint
            )
        if (sslmode := login.get("sslmode")) in ("disable", "verify-ca", "verify-full"):
            hint = (
                f"{where}, set sslmode: require. Or add {case.request.secrets_dir}/ca.crt to its sslrootcert."
            )
            yield refusal("reverse", "Patroni", f"would connect to the nodes with sslmode={sslmode}", hint)


def _locales(case: Case) -> Findings:
    """A standby without a database's locale streams, but refuses every connection to that database."""
    found = make_locales.find(description.locales(case.survey))
    for name in found["missing"]:
        if name in found["unknown"]:
            hint = "Debian has no such locale. Build it on every node with localedef, or omit --physical."
            yield refusal("locale", f"locale {name}", "is missing here", hint)
        else:
            yield warning(
                "locale", f"locale {name}", "is missing here", "`start` generates it on every node."
            )


def _collations(case: Case) -> Findings:
    return indexes.findings(postgres_plan(case.config), case.source, case.survey)


def _extensions(case: Case) -> Findings:
    hint = (
        "Add its package to postgresql_extension_packages, and run `primacy apply`. Or drop it on the source."
    )

    for library in description.preloaded(case.survey):
        if not _is_installed(case, library):
            yield refusal("extensions", f"library {library}", "is preloaded, and not installed here", hint)

    for database, row in case.survey.databases.items():
        absent = [name for name in row["extensions"] if not _is_shared(case, f"extension/{name}.control")]
        absent = absent or [library for library in row["libraries"] if not _is_installed(case, library)]
        if absent:
            yield refusal(
                "extensions", f"database {database}", f"uses {listed(absent)}, not installed here", hint
            )


def _dictionaries(case: Case) -> Findings:
    """A standby streams without their files, but every statement that uses such a dictionary fails."""
    for database, row in case.survey.databases.items():
        for name, options in row["dictionaries"].items():
            for option, file in re.findall(r"(\w+) = '(\w+)'", options):
                paths = [f"tsearch_data/{file}.{end}" for end in _DICTIONARY_FILES.get(option, ())]
                if paths and not any(_is_shared(case, path) for path in paths):
                    value = f"needs the file {' or '.join(paths)}, which is missing here"
                    hint = (
                        "Add its package to postgresql_extension_packages, and run `primacy apply`. Or copy"
                        " it to the directory that `pg_config --sharedir` names, also on each later node."
                    )
                    yield refusal("dictionaries", f"dictionary {database}.{name}", value, hint)


def _is_shared(case: Case, file: str) -> bool:
    installation = case.config.postgres.bin_dir.parent
    debians = installation / f"../../../share/postgresql/{installation.name}"
    return any((directory / file).is_file() for directory in (debians, installation / "share"))


def _is_installed(case: Case, library: str) -> bool:
    libraries = case.config.postgres.bin_dir.parent / "lib"
    path = libraries / library.removeprefix("$libdir/")  # an absolute one stays as it is
    return path.is_file() or Path(f"{path}.so").is_file()


def _storage(case: Case) -> Findings:
    data_dir = case.config.postgres.data_dir
    volume = data_dir.parent.parent
    for location in map(Path, case.survey.cluster["tablespaces"]):
        is_beside_data = location.is_relative_to(volume) and not location.is_relative_to(data_dir)
        if not is_beside_data and not location.is_dir():
            hint = "Create it for the user postgres on every node, and add it to postgresql_writable_paths."
            yield refusal("tablespaces", f"tablespace in {location}", "has no directory here", hint)

    needed = int(case.survey.cluster["bytes"] * (1 + SPARE))
    free = shutil.disk_usage(data_dir.parent).free
    is_begun = case.config.source is not None  # then the agent reports a lack of space
    if free < needed and not is_begun:
        hint = "Raise primacy_data_volume_gib, and run `primacy apply`."
        yield refusal("disk", "the data volume", f"has {size(free)} free, and needs {size(needed)}", hint)


def _losses(case: Case) -> Findings:
    databases = case.survey.databases
    if unlogged := [f"{name}.{table}" for name, row in databases.items() for table in row["unlogged"]]:
        hint = "To keep a table's rows or a sequence's value, run on the source: ALTER TABLE name SET LOGGED;"
        yield refusal("unlogged", f"unlogged tables {listed(unlogged)}", "are empty after the switch", hint)


def _logical_slots(case: Case) -> Findings:
    slots = [slot for slot in case.survey.servers[case.survey.primary]["slots"] if slot["type"] == "logical"]
    if not slots:
        return

    names = f"logical slots {listed([slot['name'] for slot in slots])}"
    if case.request.wal_level != "logical":
        hint = "Set postgresql_wal_level: logical. Otherwise their consumers need new slots and a new copy."
        yield refusal("logical_slots", names, "do not move", hint)
    for plugin in sorted({slot["plugin"] for slot in slots}):
        if not _is_installed(case, plugin):
            hint = "Add its package to postgresql_extension_packages, and run `primacy apply`."
            yield refusal("logical_slots", f"output plugin {plugin}", "is not installed here", hint)
    if int(case.survey.settings.get("wal_keep_size", 0)) < KEPT_FOR_SLOTS_MIB:
        value = "could not return with `back`, because the source keeps too little WAL"
        yield warning("logical_slots", names, value, case.setting("wal_keep_size", "1GB"))


def _clients(case: Case) -> Findings:
    cluster = case.survey.cluster
    if sessions := cluster["unfit_sessions"]:
        hint = "Let them use TLS, and a role other than postgres."
        yield warning("clients", f"sessions of {listed(sessions)}", "would be refused here", hint)
    if sessions := cluster["local_sessions"]:
        hint = "A pooler, an exporter or a script on that host does not move. Point it at the cluster."
        yield warning("clients", f"sessions of {listed(sessions)}", "come from the source's own host", hint)
    if subscriptions := cluster["subscriptions"]:
        hint = "Let their publishers admit the nodes before the switch."
        yield warning(
            "clients", f"subscriptions {listed(subscriptions)}", "will connect from the nodes", hint
        )


def _jobs(case: Case) -> Findings:
    """On a node, pg_cron runs its jobs in background workers, which need no login."""
    jobs = case.survey.jobs
    if not jobs or case.survey.settings.get("cron.use_background_workers") == "on":
        return

    workers = case.survey.settings["max_worker_processes"]
    hint = (
        f"By default, 5 run at once. They share max_worker_processes, which is {workers} until `finish`, with"
        " parallel queries and subscriptions."
    )
    names = listed([job["name"] for job in jobs])
    yield warning("jobs", f"pg_cron's jobs {names}", "will run in background workers, and not log in", hint)

    def is_remote(job: Json) -> bool:
        is_here = _is_local(job["host"]) or _is_source(case, job["host"])
        return not is_here or str(job["port"]) != case.survey.settings["port"]

    if remote := [job["name"] for job in jobs if is_remote(job)]:
        hint = "Schedule them on that server, or reach it through postgres_fdw."
        yield refusal("jobs", f"jobs {listed(remote)}", "are for another server, but would run here", hint)
    if scripts := [job["name"] for job in jobs if _has_several_statements(job["command"])]:
        value = "have several statements, which here would miss each other's changes, or fail at BEGIN"
        hint = "Put each job's statements into one DO block, or into a procedure that the job calls."
        yield refusal("jobs", f"jobs {listed(scripts)}", value, hint)


def _has_several_statements(command: str) -> bool:
    """pg_cron's workers do not advance the command counter between them, which only SET can do without."""
    statements = _QUOTED_OR_COMMENT.sub(" ", command).lower().split(";")
    return sum(words[0] != "set" for words in map(str.split, statements) if words) > 1


def _links(case: Case) -> Findings:
    """Name what logs in to another server, or to the source itself, from within the source."""
    local = [f"{name}.{one}" for name, row in case.survey.databases.items() for one in row["local_dblinks"]]
    stale, remote = [], []
    for database, row in case.survey.databases.items():
        for server in row["foreign_servers"]:
            hosts = server["hosts"].split(",")
            if any(_is_source(case, host) for host in hosts):
                stale.append(f"{database}.{server['name']}")
            elif any(map(_is_local, hosts)):
                local.append(f"{database}.{server['name']}")
            else:
                remote.append(f"{database}.{server['name']}")

    if remote:
        hint = "Let those servers admit the nodes before the switch."
        yield warning("clients", f"foreign servers {listed(remote)}", "will be reached from the nodes", hint)
    if local:
        port = case.config.postgres.port
        hint = (
            f"They need the port {port}, a role other than postgres, its password, and an item for"
            " 127.0.0.1/32 in postgresql_hba_entries."
        )
        yield warning("loopback", f"foreign servers and dblink calls {listed(local)}", "log in locally", hint)
    if stale:
        value = "name a server of the source, whose data gets stale after `finish`"
        hint = "Give them the host localhost: ALTER SERVER name OPTIONS (SET host 'localhost');"
        yield refusal("loopback", f"foreign servers {listed(stale)}", value, hint)


def _is_local(host: str) -> bool:
    return host in ("", "localhost", "::1") or host.startswith(("127.", "/"))


def _is_source(case: Case, host: str) -> bool:
    return any(host in (server.host, server.address) for server in case.survey.servers)
