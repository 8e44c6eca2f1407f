"""Shares the passwords of the cluster's own roles, so that a node that missed a change catches up.

The newest wins. A password's date is its file's modification time, which the playbook changes only with the
content, and which a copy from another member keeps.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field

from failover_agent.adapters.postgres.access.logins import secret_of
from failover_agent.adapters.postgres.plan import REPLICATOR, REWINDER, PostgresPlan
from failover_agent.adapters.postgres.server import settings
from failover_agent.core.model import Unknown
from failover_agent.errors import PostgresFailed
from failover_agent.json_values import NotUnderstood, decode, encode
from primacy_base.common import files

AskMember = Callable[[str], Mapping[str, object] | Unknown]  # returns the member's `for_peers`


@dataclass(frozen=True, slots=True)
class Password:
    text: str = field(repr=False)
    changed_at_ns: int


def own(plan: PostgresPlan, role: str) -> Password:
    """Return this node's password for the role. Raises PostgresFailed."""
    path = secret_of(plan, role)
    try:
        changed_at_ns = path.stat().st_mtime_ns  # first: an old password must never get a new one's date
    except OSError:
        changed_at_ns = 0  # `read_secret` reports why
    return Password(settings.read_secret(path), changed_at_ns)


def for_peers(plan: PostgresPlan) -> dict[str, object]:
    """Return this node's passwords by role, for another member's agent. Raises PostgresFailed."""
    return {role: encode(own(plan, role)) for role in (REPLICATOR, REWINDER)}


def catch_up(plan: PostgresPlan, ask: AskMember, members: Iterable[str]) -> bool:
    """Take over the members' newer passwords. True if any member answered. Raises PostgresFailed."""
    answers = [answer for answer in map(ask, members) if not isinstance(answer, Unknown)]
    for answer in answers:
        for role in (REPLICATOR, REWINDER):
            try:
                theirs = decode(Password, answer.get(role))
            except NotUnderstood:
                continue
            current = own(plan, role)
            if theirs.changed_at_ns > current.changed_at_ns and theirs.text != current.text:
                _store(plan, role, theirs)
    settings.write_passfile(plan)
    return bool(answers)


def _store(plan: PostgresPlan, role: str, password: Password) -> None:
    path = secret_of(plan, role)
    try:
        files.write_durably(path, f"{password.text}\n")
        os.utime(path, ns=(password.changed_at_ns, password.changed_at_ns))
        files.sync_file(path)
    except OSError as error:
        raise PostgresFailed(
            f"{path} could not be given the newer password of {role}: {error.strerror}",
            hint="Check whether the disk is full or mounted read-only.",
        ) from error
