"""`primacy-node go-back`: hands the lease to the standby that was held back. All later writes are lost.

upgrade_postgresql.yml runs this on that standby, once it has stopped every agent. In a standby cluster it
passes the writer's system identifier instead, which that cluster then copies.
"""

from __future__ import annotations

import sys
import time
import uuid
from collections.abc import Callable
from dataclasses import replace

from failover_agent import config, plans
from failover_agent.adapters.aws.lease_store import open_store
from failover_agent.adapters.postgres.data_dir.on_disk import read_control
from failover_agent.core.model import LeaseItem, SyncSet, Version, WriteAccepted
from failover_agent.errors import UpgradeRefused
from failover_agent.ports import LeaseStore
from primacy.node.monitor.history.records import announcement

CLOCK_MARGIN = 1.1
TIMEOUT_S = 10.0


def go_back(store: LeaseStore, node: str, identifier: str, sleep: Callable[[float], None]) -> None:
    """Make `node`, whose data has the system identifier `identifier`, the only one that may claim.

    The write succeeds only if nobody has renewed the lease for its TTL, so no gate is open (L4). Raises
    UpgradeRefused.
    """
    item = _read(store)
    if item.system_identifier == identifier:  # an earlier run has written it
        return
    if item.follows:
        raise _refused("this is a standby cluster", "the writer")

    upgrade = item.upgrade
    if upgrade is None or upgrade.from_identifier != identifier:
        previous = upgrade.from_identifier if upgrade else "none, as the cluster was never upgraded"
        raise _refused(f"{node} has the system identifier {identifier}", f"the previous one: {previous}")

    versions = {"from_version": upgrade.to_version, "to_version": upgrade.from_version}
    store.put_record(*announcement(item.epoch, what="go-back", node=node, old=item.last_holder, **versions))
    handed = item.but(system_identifier=identifier, released_by=node, offered_to=node, may_claim=(node,))
    _write_released(store, item, handed, sleep)


def await_copy(store: LeaseStore, identifier: str, sleep: Callable[[float], None]) -> None:
    """Make a standby cluster's lease name the writer's new data (X8). Raises UpgradeRefused."""
    item = _read(store)
    if item.pairing is None or item.pairing.state != "standby":
        raise _refused("this cluster has become a writer", "a standby cluster")
    if item.system_identifier == identifier:
        return

    store.put_record(*announcement(item.epoch, what="copy"))
    pairing = replace(item.pairing, streamed=False)
    named = item.but(
        system_identifier=identifier, pairing=pairing, released_by=item.last_holder, offered_to=""
    )
    _write_released(store, item, named, sleep)


def _read(store: LeaseStore) -> LeaseItem:
    item = store.read()
    if not isinstance(item, LeaseItem):
        raise _refused("the lease cannot be read", "an answer from DynamoDB")
    return item


def _write_released(
    store: LeaseStore, item: LeaseItem, new: LeaseItem, sleep: Callable[[float], None]
) -> None:
    """Write `new` without a holder and a WAL position, if `item` is not renewed for its TTL."""
    sleep(item.ttl_s * CLOCK_MARGIN)

    released = new.but(
        upgrade=None,
        holder=None,
        token=uuid.uuid4().hex,
        sync=SyncSet(version=item.sync.version + 1),
        unfenced=(),
        timeline=0,
        history=(),
        lsn=0,
        reserved_timeline=item.highest_timeline,
    )
    outcome = store.write(released, only_if=Version(item.epoch, item.token))
    if not isinstance(outcome, WriteAccepted):
        raise _refused("the lease was renewed, or DynamoDB did not answer", "every agent to be stopped")


def _refused(value: str, expected: str) -> UpgradeRefused:
    return UpgradeRefused.about(
        "the lease's change to another version",
        value=value,
        expected=expected,
        hint="Repeat the command. No data was changed: to keep the present version instead, run"
        " `systemctl start failover-agent` on every node.",
    )


def lease_store(settings: config.Config) -> LeaseStore:
    return open_store(
        cluster=settings.partition,
        table=settings.store.table,
        region=settings.store.region,
        endpoint_url=settings.store.endpoint_url,
        timeout_s=TIMEOUT_S,
    )


def main() -> dict[str, str]:
    settings = config.load(config.DEFAULT_PATH)
    store = lease_store(settings)
    if len(sys.argv) > 1:
        identifier = sys.argv[1]
        await_copy(store, identifier, time.sleep)
    else:
        identifier = read_control(plans.postgres_plan(settings)).system_identifier
        go_back(store, settings.node, identifier, time.sleep)
    return {"system_identifier": identifier}
