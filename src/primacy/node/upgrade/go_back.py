"""Hand the lease of an upgraded cluster to the standby that was held back. All later writes are lost.

upgrade_postgresql.yml runs this on that standby, once it has stopped every agent.
"""

from __future__ import annotations

import sys
import time
import uuid
from collections.abc import Callable

from failover_agent import config, plans
from failover_agent.adapters.aws.lease_store import open_store
from failover_agent.adapters.postgres.data_dir.on_disk import read_control
from failover_agent.core.model import LeaseItem, SyncSet, Version, WriteAccepted
from failover_agent.errors import AgentError, UpgradeRefused
from failover_agent.ports import LeaseStore

CLOCK_MARGIN = 1.1
TIMEOUT_S = 10.0


def go_back(store: LeaseStore, node: str, identifier: str, sleep: Callable[[float], None]) -> None:
    """Make `node`, whose data has the system identifier `identifier`, the only one that may claim.

    The write succeeds only if nobody has renewed the lease for its TTL, so no gate is open (L4). Raises
    UpgradeRefused.
    """
    item = store.read()
    if not isinstance(item, LeaseItem):
        raise _refused("the lease cannot be read", "an answer from DynamoDB")
    if item.system_identifier == identifier:
        return
    before = item.upgrade.from_identifier if item.upgrade else "none, as the cluster was never upgraded"
    if before != identifier:
        raise _refused(f"{node} has the system identifier {identifier}", f"the previous one: {before}")
    sleep(item.ttl_s * CLOCK_MARGIN)
    handed = item.but(
        upgrade=None,
        system_identifier=identifier,
        holder=None,
        released_by=node,
        offered_to=node,
        token=uuid.uuid4().hex,
        sync=SyncSet(version=item.sync.version + 1),
        may_claim=(node,),
        unfenced=(),
        timeline=0,
        history=(),
        lsn=0,
        reserved_timeline=item.highest_timeline,
    )
    if not isinstance(store.write(handed, only_if=Version(item.epoch, item.token)), WriteAccepted):
        raise _refused("the lease was renewed, or DynamoDB did not answer", "every agent to be stopped")


def _refused(value: str, expected: str) -> UpgradeRefused:
    return UpgradeRefused.about(
        "going back to the old version",
        value=value,
        expected=expected,
        hint="Run the playbook again. No data was changed: to stay on the new version instead, run"
        " `systemctl start failover-agent` on every node.",
    )


def main() -> None:
    try:
        settings = config.load(config.DEFAULT_PATH)
        identifier = read_control(plans.postgres_plan(settings)).system_identifier
        store = open_store(
            cluster=settings.partition,
            table=settings.store.table,
            region=settings.store.region,
            endpoint_url=settings.store.endpoint_url,
            timeout_s=TIMEOUT_S,
        )
        go_back(store, settings.node, identifier, time.sleep)
    except AgentError as error:
        sys.exit(str(error))


if __name__ == "__main__":
    main()
