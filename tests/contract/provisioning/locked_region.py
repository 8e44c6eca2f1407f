"""The lab's API with a lease table, and the playbook lock of the cluster `shop` in it."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from primacy.controller.playbook_lock import Lock, Run
from tests.unit.roles.region import Region, empty_region

TABLE = "primacy"
ELSEWHERE = Run("ann", "laptop", "update.yml", "laptop/boot/501", "4711 1")


@contextmanager
def region_with_table(place: Path) -> Iterator[Region]:
    with empty_region(place) as region:
        keys = {"cluster": "HASH", "item": "RANGE"}
        region.lab.client("dynamodb").create_table(
            TableName=TABLE,
            KeySchema=[{"AttributeName": name, "KeyType": kind} for name, kind in keys.items()],
            AttributeDefinitions=[{"AttributeName": name, "AttributeType": "S"} for name in keys],
            BillingMode="PAY_PER_REQUEST",
            Tags=[{"Key": "primacy", "Value": "store"}],
        )
        yield region


def lock_of(region: Region, run: Run) -> Lock:
    return Lock(region.lab.client("dynamodb"), TABLE, "shop", run)


def items(region: Region) -> list[dict[str, Any]]:
    return list(region.lab.client("dynamodb").scan(TableName=TABLE)["Items"])
