"""Turns the records of plugins/callback/plan.py into changes, and into their effects on what runs. Pure."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

from primacy_base.plan.masking import MASK

Record = Mapping[str, Any]
# By name: whether it ends client sessions, and what happens.
EFFECTS = {
    "agent": (False, "The agents restart, one at a time. PostgreSQL keeps running."),
    "monitor": (False, "The monitors restart."),
    "reload": (False, "PostgreSQL reloads its settings."),
    "pooler": (True, "The poolers restart, one at a time, which ends the sessions through them."),
    "restart": (
        True,
        "`apply` does not restart PostgreSQL. `primacy restart --pending` does, which ends"
        " sessions, for: {}.",
    ),
}
# A role, a pattern for one of its tasks or for what that changes, and the effects. The poolers' handlers have
# the same paths.
RULES = (
    ("provision", r"(db|read)\d+", "agent monitor reload"),  # a new member
    ("cluster_secrets", r"nodes/.*", "agent"),
    ("cluster_secrets", r"servers/.*", "agent reload"),
    ("cluster_secrets", r"monitors/.*", "monitor"),
    ("cluster_secrets", r"poolers/.*", "pgpool"),  # PgBouncer reloads its certificate
    ("postgresql", r".*/(postgresql|sizing|pg_hba|pg_ident)\.conf|.*/tls/(ca|server)\..*", "reload"),
    ("failover_agent", r".*/current", "agent monitor"),
    ("failover_agent", r".*/(agent\.yml|failover-agent\.service)", "agent"),
    ("failover_agent", r"Install the agent's passwords, certificate and key", "agent"),
    ("failover_agent", r"Check whether the agent's files have changed since it started", "agent"),
    ("monitor", r".*/failover-monitor[./].*", "monitor"),
    ("monitor", r"Install the monitor's certificate and key, and the targets of events", "monitor"),
    ("pgpool", r".*/(pgpool\.conf|pcp\.conf|metadata\.nft|primacy-pgpool\.service|pgpool)", "pooler"),
    ("pgpool", r"Install the CA certificate, the host certificate and its key", "pooler"),
    ("pgbouncer", r".*/(primacy-pgbouncer\.service|userlist\.txt|metadata\.nft)", "pooler"),
    ("pool_watch", r"Stop poolers that are no longer configured on this host", "pooler"),
)


def changes(records: Sequence[Record]) -> list[dict[str, Any]]:
    """Return each change once, with the hosts that it applies to."""
    needs_restart = _restart_settings(records, facts(records))

    def shown(one: Record) -> dict[str, Any]:
        pending = needs_restart.intersection(one["settings"])
        return {
            "role": one["role"],
            "task": one["task"],
            "objects": [*one["objects"], *one["settings"]],
            "differences": [
                each | {"needs_restart": each["attribute"] in pending} for each in one["differences"]
            ],
        }

    return _with_hosts((one["host"], shown(one)) for one in _of_kind(records, "change"))


def drift(records: Sequence[Record]) -> list[dict[str, Any]]:
    """Return what differs from the inventory and would stay so, each once, with its hosts."""
    return _with_hosts((one["host"], one["found"]) for one in _of_kind(records, "drift"))


def _with_hosts(found: Iterable[tuple[str, Record]]) -> list[dict[str, Any]]:
    hosts: dict[str, set[str]] = {}
    for host, fields in found:
        hosts.setdefault(json.dumps(fields), set()).add(host)
    return [json.loads(key) | {"hosts": sorted(names - {"localhost"})} for key, names in hosts.items()]


def _restart_settings(records: Sequence[Record], facts: Record) -> set[str]:
    """Return the changed settings that need a restart. If no node has said which do, all may."""
    settings = {name for one in _of_kind(records, "change") for name in one["settings"]}
    return settings.intersection(facts.get("plan_restart_settings") or settings)


def effects(records: Sequence[Record], facts: Record) -> list[dict[str, Any]]:
    """Return what would restart or reload."""
    found = {
        effect
        for one in _of_kind(records, "change")
        for role, pattern, caused in RULES
        if role == one["role"] and _is_caused(pattern, one)
        for effect in caused.split()
    }
    if "pgpool" in found and facts["plan_cluster"]["pooler"] == "pgpool":
        found.add("pooler")
    if pending := sorted(_restart_settings(records, facts)):
        found.add("restart")
    return [
        {"name": name, "ends_sessions": ends, "text": text.format(", ".join(pending))}
        for name, (ends, text) in EFFECTS.items()
        if name in found
    ]


def _is_caused(pattern: str, change: Record) -> bool:
    """An object whose name Ansible has masked may be any."""
    return any(MASK in name or re.fullmatch(pattern, name) for name in (*change["causes"], change["task"]))


def notes(records: Sequence[Record]) -> list[str]:
    """Return the playbooks' messages that ask something of the user."""
    return list(dict.fromkeys(one["text"] for one in _of_kind(records, "note")))


def facts(records: Sequence[Record]) -> dict[str, Any]:
    return {name: value for one in _of_kind(records, "facts") for name, value in one["values"].items()}


def _of_kind(records: Sequence[Record], kind: str) -> Iterator[Record]:
    return (one for one in records if one["kind"] == kind)
