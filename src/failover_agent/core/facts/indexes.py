"""Facts about indexes that this node may compute differently than their writer did (I1).

The data itself has a mark for them, which reaches every standby and backup. It is a state, perhaps with
a colon and the reason why the last check has failed:

| state               | set by                                 | the check is due                         |
|---------------------|----------------------------------------|------------------------------------------|
| foreign             | an adoption, and an in-place restore   | always                                   |
| upgraded            | preparing a major upgrade              | always                                   |
| moving CLUSTER      | the start of a physical migration      | in that cluster, but not in its source   |
| moving CLUSTER TERM | the check after the migration's switch | in its other terms, as the source writes |
"""

from __future__ import annotations

from failover_agent.core.model import LeaseItem, Server
from failover_agent.core.regions import source
from failover_agent.core.snapshot import Snapshot

SETTING = "primacy.indexes"  # of the database template0, where no session uses it and no dump contains it
FOREIGN = "foreign"
UPGRADED = "upgraded"
MOVING = "moving"
JOB = "indexes"


def state_of(mark: str) -> str:
    return mark.partition(": ")[0]


def failure_of(mark: str) -> str:
    return mark.partition(": ")[2]


def moving(cluster: str) -> str:
    return f"{MOVING} {cluster}"


def state_when_checked(item: LeaseItem) -> str:
    """Return the state that a check leaves in a cluster that has moved in; otherwise ""."""
    own = item.pairing
    return f"{moving(item.cluster)} {own.term}" if own and own.partner == source.NAME else ""


def are_unchecked(server: Server, item: LeaseItem) -> bool:
    state = state_of(server.index_mark)
    if not state.startswith(MOVING):
        return bool(state)
    is_ours = state.split()[1:2] == [item.cluster]
    return is_ours and state_when_checked(item) not in ("", state)


def are_being_checked(s: Snapshot) -> bool:
    return s.job.startswith(JOB)


def my_gate_awaits_the_check(s: Snapshot) -> bool:
    if s.held_lease is None or not isinstance(s.server, Server):
        return False
    return s.serving_epoch != s.held_lease.epoch and are_unchecked(s.server, s.held_lease.item)
