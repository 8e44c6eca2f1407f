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
# A role, a pattern for what it changes, and the effects. The poolers' handlers have the same paths.
# A task whose every change has an effect names that itself, in its variable `plan__effect`.
RULES = (
    ("provision", r"(db|read)\d+", "agent monitor reload"),  # a new member
    ("cluster_secrets", r"nodes/.*", "agent"),
    ("cluster_secrets", r"servers/.*", "agent reload"),
    ("cluster_secrets", r"monitors/.*", "monitor"),
    ("cluster_secrets", r"poolers/.*", "pgpool"),  # PgBouncer reloads its certificate
    ("postgresql", r".*/(postgresql|sizing|pg_hba|pg_ident)\.conf|.*/tls/(ca|server)\..*", "reload"),
    ("failover_agent", r".*/current", "agent monitor"),
    ("failover_agent", r".*/(agent\.yml|failover-agent\.service)", "agent"),
    ("monitor", r".*/failover-monitor[./].*", "monitor"),
    ("pgpool", r".*/(pgpool\.conf|pcp\.conf|metadata\.nft|primacy-pgpool\.service|pgpool)", "pooler"),
    ("pgbouncer", r".*/(primacy-pgbouncer\.service|userlist\.txt|metadata\.nft)", "pooler"),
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
    found = {effect for one in _of_kind(records, "change") for effect in _effects_of(one)}
    if "pgpool" in found and facts["plan_cluster"]["pooler"] == "pgpool":
        found.add("pooler")
    if pending := sorted(_restart_settings(records, facts)):
        found.add("restart")
    return [
        {"name": name, "ends_sessions": ends, "text": text.format(", ".join(pending))}
        for name, (ends, text) in EFFECTS.items()
        if name in found
    ]


def _effects_of(change: Record) -> Iterator[str]:
    if change["effect"]:
        yield change["effect"]

    for role, pattern, caused in RULES:
        # An object whose name Ansible has masked may be any.
        is_caused = any(MASK in name or re.fullmatch(pattern, name) for name in change["causes"])
        if role == change["role"] and is_caused:
            yield from caused.split()


def notes(records: Sequence[Record]) -> list[str]:
    """Return the playbooks' messages that ask something of the user."""
    return list(dict.fromkeys(one["text"] for one in _of_kind(records, "note")))


def facts(records: Sequence[Record]) -> dict[str, Any]:
    return {name: value for one in _of_kind(records, "facts") for name, value in one["values"].items()}


def _of_kind(records: Sequence[Record], kind: str) -> Iterator[Record]:
    return (one for one in records if one["kind"] == kind)
