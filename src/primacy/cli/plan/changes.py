"""Turns the records of plugins/callback/plan.py into changes, and into their effects on what runs. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

Record = Mapping[str, Any]
# By name: whether it ends client sessions, and what happens.
EFFECTS = {
    "agent": (False, "The agents restart, one at a time. PostgreSQL keeps running."),
    "monitor": (False, "The monitors restart."),
    "reload": (False, "PostgreSQL reloads its settings."),
    "pooler": (True, "The poolers restart, one at a time, which ends the sessions through them."),
    "restart": (True, "site.yml does not restart PostgreSQL. update.yml does, which ends sessions, for: {}."),
}
# A role, a pattern for what one of its tasks changes, and the effects. A task with no_log names no objects,
# so its name stands in. The poolers' handlers have the same paths.
RULES = (
    ("provision", r"(db|read)\d+", "agent monitor reload"),  # a new member
    ("cluster_secrets", r"nodes/.*", "agent"),
    ("cluster_secrets", r"servers/.*", "agent reload"),
    ("cluster_secrets", r"monitors/.*", "monitor"),
    ("cluster_secrets", r"poolers/.*", "pgpool"),  # PgBouncer reloads its certificate
    ("postgresql", r".*/(postgresql|pg_hba|pg_ident)\.conf", "reload"),
    ("failover_agent", r".*/current", "agent monitor"),
    ("failover_agent", r".*/(agent\.yml|failover-agent\.service)", "agent"),
    ("failover_agent", r"Install the agent's passwords, certificate and key", "agent"),
    ("failover_agent", r"Check whether the agent's files have changed since it started", "agent"),
    ("monitor", r".*/failover-monitor[./].*", "monitor"),
    ("monitor", r"Install the monitor's certificate and key, and the targets of events", "monitor"),
    ("pgpool", r".*/(pgpool\.conf|pcp\.conf|metadata\.nft|primacy-pgpool\.service|pgpool)", "pooler"),
    ("pgpool", r"Install the CA certificate, the host certificate and its key", "pooler"),
    ("pgbouncer", r".*/(primacy-pgbouncer\.service|userlist\.txt|metadata\.nft)", "pooler"),
    ("pool_watch", r"Find the poolers that a real run would stop", "pooler"),
)


def changes(records: Sequence[Record]) -> list[dict[str, Any]]:
    """Return each change once, with the hosts that it applies to."""
    hosts: dict[tuple[str, str, tuple[str, ...]], set[str]] = {}
    for one in _of_kind(records, "change"):
        key = (one["role"], one["task"], (*one["objects"], *one["settings"]))
        hosts.setdefault(key, set()).add(one["host"])
    return [
        {"role": role, "task": task, "objects": list(objects), "hosts": sorted(names - {"localhost"})}
        for (role, task, objects), names in hosts.items()
    ]


def effects(records: Sequence[Record], facts: Record) -> list[dict[str, Any]]:
    """Return what would restart or reload. If no node has said which settings need a restart, all may."""
    found = {
        effect
        for one in _of_kind(records, "change")
        for role, pattern, caused in RULES
        if role == one["role"]
        and any(re.fullmatch(pattern, each) for each in one["objects"] or [one["task"]])
        for effect in caused.split()
    }
    if "pgpool" in found and facts["plan_cluster"]["pooler"] == "pgpool":
        found.add("pooler")
    settings = {name for one in _of_kind(records, "change") for name in one["settings"]}
    if pending := sorted(settings.intersection(facts.get("plan_restart_settings", settings))):
        found.add("restart")
    return [
        {"name": name, "ends_sessions": ends, "text": text.format(", ".join(pending))}
        for name, (ends, text) in EFFECTS.items()
        if name in found
    ]


def notes(records: Sequence[Record]) -> list[str]:
    """Return the playbooks' messages that ask something of the user."""
    messages = (one["text"] for one in _of_kind(records, "note"))
    texts = (str(text).strip() for each in messages for text in (each if isinstance(each, list) else [each]))
    return list(dict.fromkeys(text for text in texts if "HINT: " in text))


def facts(records: Sequence[Record]) -> dict[str, Any]:
    return {name: value for one in _of_kind(records, "facts") for name, value in one["values"].items()}


def _of_kind(records: Sequence[Record], kind: str) -> Iterator[Record]:
    return (one for one in records if one["kind"] == kind)
