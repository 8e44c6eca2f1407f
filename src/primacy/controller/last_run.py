"""Tell whether a run of `primacy maintain` has been recorded, for the list of what is unprotected."""

from __future__ import annotations

from failover_agent.adapters.aws.lease_store import DynamoLeaseStore
from failover_agent.errors import StoreUnreachable
from primacy.controller import aws, program
from primacy.node import maintenance

TIMEOUT_S = 20.0


def store_of(region: str, table: str, partition: str) -> DynamoLeaseStore:
    dynamodb = aws.client("dynamodb", region, aws.BRIEF)
    return DynamoLeaseStore(dynamodb, table=table, cluster=partition, request_timeout_s=TIMEOUT_S)


def main(region: str, table: str, partition: str) -> dict[str, object]:
    """A new cluster has no table yet."""
    try:
        last_run = maintenance.read_last_run(store_of(region, table, partition))
    except (StoreUnreachable, *aws.ERRORS):
        last_run = None
    return {"changed": False, "is_recorded": last_run is not None}


if __name__ == "__main__":
    program.run(main)
