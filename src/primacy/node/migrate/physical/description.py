"""Describes the source for the controller, which configures the nodes from it (`move-in.json`)."""

from __future__ import annotations

import re
from dataclasses import asdict
from pathlib import Path

from failover_agent.adapters.postgres.data_dir.on_disk import REQUIRED
from primacy.node.migrate.physical.survey import Json, Request, Source, Survey
from primacy_base.common import quoting
from primacy_base.hosts import collations, inspect_server

# Beyond `adopted_settings`: what the agent depends on, or names the source's files.
_NOT_CARRIED = re.compile(
    r"allow_alter_system|(config|hba|ident|promote_trigger)_file|data_directory|fsync|full_page_writes"
    r"|hot_standby|listen_addresses|port|max_slot_wal_keep_size|restart_after_crash|sync_replication_slots"
    r"|synchronized_standby_slots|wal_(level|log_hints|keep_size)|repmgr\..*"
)
_PRELOADS = ("shared_preload_libraries", "session_preload_libraries")
_LEFT_BEHIND = "repmgr"
_SECRET_OPTION = re.compile(r"(?s)^(\w*(?:passwd|secrets?))=.*")
AUTHORITY = "/etc/primacy/tls/source-ca.crt"


def describe(request: Request, source: Source, survey: Survey) -> Json:
    # A standby needs at least its primary's values, and each side is the other's standby in turn.
    equal = {name: survey.settings[name] for name in REQUIRED.values()}
    ignored = {one["address"] for _, one in survey.unlisted(())} if "standbys" in request.ignore else ()
    trusted = "system" if source.trusts_system else ""
    return {
        "agent": {  # `source` in agent.yml
            "system_identifier": survey.servers[survey.primary]["system_identifier"],
            "servers": [asdict(server) for server in survey.servers],
            "sslmode": sslmode(source, survey),
            "sslrootcert": AUTHORITY if request.source_ca else trusted,
            "ignored_standbys": sorted(ignored),
        },
        "files": [{"path": AUTHORITY, "content": request.source_ca}] if request.source_ca else [],
        "networks": [f"{server.address}/32" for server in survey.servers],
        "is_patroni": survey.patroni is not None,
        "may_lose_unlogged": "unlogged" in request.ignore,
        "locales": locales(survey),
        "equal_settings": equal,
        "settings": _carried(survey),
    }


def behavior(survey: Survey, sizing_file: Path) -> Json:
    """Return what the controller compares with the inventory. Only the settings may hold a secret."""
    cluster = survey.cluster
    rules = [
        row | {"options": [_SECRET_OPTION.sub(r"\1=(hidden)", option) for option in row["options"] or ()]}
        for row in cluster["hba"]
    ]
    databases = survey.databases.items()
    return {
        **{key: cluster[key] for key in ("configured", "parameters", "logins", "attributes")},
        "carried": _carried(survey),
        "equal_until_finish": list(REQUIRED.values()),
        "hba": rules,
        "databases": list(survey.databases),
        "extensions": [
            {"name": one, "database": name} for name, row in databases for one in row["extensions"]
        ],
        "sizing": sizing_file.read_text() if sizing_file.exists() else "",
    }


def locales(survey: Survey) -> list[str]:
    """Return the C library's locales that the source uses, and that not every host has."""
    named = [one["locale"] for one in survey.collations if one["provider"] == collations.LIBC]
    facts = {"settings": survey.cluster["configured"], "locales": [*survey.cluster["locales"], *named]}
    return inspect_server.undeclared_locales([], facts)


def sslmode(source: Source, survey: Survey) -> str:
    """Return the operator's mode. One that may fall back is fixed at what the servers offer now."""
    if source.sslmode not in ("allow", "prefer"):
        return source.sslmode
    return "require" if all(row["settings"]["ssl"] == "on" for row in survey.servers.values()) else "disable"


def preloaded(survey: Survey) -> list[str]:
    return [library for name in _PRELOADS for library in _libraries(survey, name)]


def _libraries(survey: Survey, setting: str) -> list[str]:
    names = quoting.list_elements(survey.cluster["configured"].get(setting, ""))
    return [name for name in names if name and name != _LEFT_BEHIND]


def _carried(survey: Survey) -> dict[str, str]:
    configured = survey.cluster["configured"]
    carried = inspect_server.carried(configured, list(filter(_NOT_CARRIED.fullmatch, configured)))
    return carried | {name: ",".join(_libraries(survey, name)) for name in _PRELOADS if name in carried}
