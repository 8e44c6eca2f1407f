"""The data and the lease of a cluster that ran before the simulation begins."""

from __future__ import annotations

import json
import random
from typing import TYPE_CHECKING

from failover_agent.core.lease.lease_writes import schema_version, with_stack
from failover_agent.core.model import Absent, LeaseItem, ServerState, SyncSet, WriteAccepted
from failover_agent.core.replication.sync_choice import acknowledgements
from tests.sim import wal as w
from tests.sim.history import LeaseWrite

if TYPE_CHECKING:
    from tests.sim.world import World


def as_if_it_had_run(world: World, dice: random.Random) -> None:
    """Everything was stopped in an orderly way, db1 as the last primary."""
    wal = w.fresh(world.lines, world.hosts["db1"].full_name)
    for name, host in world.hosts.items():
        if not (host.member or host.replica):
            host.token = False
            continue
        host.postgres.wal, host.postgres.system = wal.copy(), "system of old"
        host.postgres.state, host.token = ServerState.STOPPED, False
        host.state_files.pages["incarnation"] = json.dumps({"id": f"copy of {name}"})
    item = LeaseItem(world.name, "system of old", None, 1, "old", world.timings.ttl_s, 1, w.START)
    if world.pacemaker_decides:
        item = with_stack(item, "pacemaker")
    if world.mode != "async":
        others = tuple(sorted(h.name for h in world.in_service() if h.name != "db1"))
        others = others if dice.random() < 0.7 else ()
        copies = tuple(f"copy of {name}" for name in others)
        item = item.but(
            mode=world.mode,
            schema_version=schema_version(world.mode, stack=item.stack),
            released_by="db1",
            may_claim=("db1", *others),
            sync=SyncSet(others, acknowledgements(len(others)), 1, copies),
        )
    assert isinstance(world.store.write(item, only_if=Absent()), WriteAccepted)
    world.history.writes.append(LeaseWrite(0.0, "", item, 0.0))
