"""The names under which members stream, and `synchronous_standby_names` as the agent writes it (C5).

A member's `application_name` is that of its slot, such as `primacy_db2`. A subscription streams under its own
name, which may well be `db2`. It cannot have this one by accident, because its slot would exist already.

Agents of 0.4.0 use and expect the bare name. So a standby has it until its upstream's agent is known to be
newer, and the list also has it for a member that streams under it, or may.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable
from pathlib import Path

from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.core.model import Unknown
from failover_agent.core.replication.quorum import NO_QUORUM, CommitQuorum, waits
from failover_agent.core.replication.slots import PREFIX, slot_name

_ANY = re.compile(r'^ANY (\d+) \(("[^"]+"(?:, "[^"]+")*)\)$')


def newer_agents_file(plan: PostgresPlan) -> Path:
    return plan.state_dir / "newer-agents"


def newer_agents(plan: PostgresPlan) -> set[str]:
    """Return the members whose agents were last seen to be newer than 0.4.0."""
    try:
        return set(newer_agents_file(plan).read_text().split())
    except OSError:
        return set()


def own_name(plan: PostgresPlan, upstream: str) -> str:
    """Return the name under which this node streams from `upstream`. A replica keeps its bare name (S11)."""
    is_understood = plan.node in plan.members and upstream in newer_agents(plan)
    return slot_name(plan.node) if is_understood else plan.node


def node_of(plan: PostgresPlan, name: str) -> str:
    """Return the node that streams under `name`. Any other name is returned as it is."""
    if not name.startswith(PREFIX):
        return name
    shortened = {slot_name(member): member for member in plan.members}
    return shortened.get(name) or name.removeprefix(PREFIX).replace("_", "-")


def standby_names(plan: PostgresPlan, wait: CommitQuorum, streams: Collection[str] = ()) -> str:
    """Return the setting for `wait`. `streams`: the names under which nodes are streaming."""
    if not wait.k:
        return ""

    newer = newer_agents(plan)
    names = []
    for member in wait.members:
        names.append(slot_name(member))
        is_renamed = member in newer or slot_name(member) in streams
        if member in streams or not is_renamed:
            names.append(member)
    return f"ANY {wait.k} ({_quoted(names)})"


def _quoted(names: Iterable[str]) -> str:
    """Quote the members' names. Raises ValueError for characters that could break the quoting."""
    quoted = []
    for name in names:
        if not name or '"' in name or "'" in name or "\\" in name:
            raise ValueError(f"{name!r} is not a valid member name")
        quoted.append(f'"{name}"')
    return ", ".join(quoted)


def parsed(plan: PostgresPlan, text: str) -> CommitQuorum | Unknown:
    """Parse the setting. A value that the agent would not write is Unknown, rather than guessed at."""
    if not text:
        return NO_QUORUM
    found = _ANY.match(text)
    if found is None:
        return Unknown(f"synchronous_standby_names is {text!r}, which the agent did not write")
    try:
        members = (node_of(plan, name.strip('"')) for name in found.group(2).split(", "))
        return waits(members, int(found.group(1)))
    except ValueError as error:
        return Unknown(f"synchronous_standby_names is {text!r}: {error}")
