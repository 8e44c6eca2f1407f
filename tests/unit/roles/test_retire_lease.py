"""The program that takes the lease out of the store when Primacy is removed, on the lab's own API."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from tests.unit.ec2_lab.api_lab import fresh_lab

from failover_agent.adapters.aws.lease_item import to_attributes
from failover_agent.core.model import Holder, LeaseItem
from primacy.controller import retire_lease as program
from primacy_base.common.errors import Failure

TABLE = "leases"
ITEM = LeaseItem("ours", "7431", Holder("db1", "i-1", "n1"), 7, "t1", 6.0, 3, 500)


@pytest.fixture
def client(tmp_path: Path) -> Iterator[Any]:
    with fresh_lab(tmp_path) as lab:
        client = lab.client("dynamodb")
        names = ("cluster", "item")
        client.create_table(
            TableName=TABLE,
            BillingMode="PAY_PER_REQUEST",
            AttributeDefinitions=[{"AttributeName": name, "AttributeType": "S"} for name in names],
            KeySchema=[
                {"AttributeName": name, "KeyType": kind}
                for name, kind in zip(names, ("HASH", "RANGE"), strict=True)
            ],
        )
        client.put_item(TableName=TABLE, Item=to_attributes(ITEM))
        yield client


def keys(client: Any) -> set[str]:
    return {item["item"]["S"] for item in client.scan(TableName=TABLE)["Items"]}


def test_the_lease_is_replaced_once_by_a_record_of_the_last_primary(client: Any) -> None:
    assert program.read(client, TABLE, "ours") == {
        "changed": False,
        "removed": "",
        "exists": True,
        "holder": "db1",
    }

    first = program.retire(client, TABLE, "ours", "db1")
    second = program.retire(client, TABLE, "ours", "db1")

    assert first == {"changed": True, "removed": "db1", "exists": False, "holder": ""}
    assert second == {"changed": False, "removed": "db1", "exists": False, "holder": ""}
    assert keys(client) == {"removed"}


@pytest.mark.parametrize("holder", [Holder("db2", "i-2", "n2"), None])
def test_a_lease_whose_holder_has_changed_is_kept(client: Any, holder: Holder | None) -> None:
    client.put_item(TableName=TABLE, Item=to_attributes(ITEM.but(holder=holder, epoch=8)))

    with pytest.raises(Failure, match="LeaseMovedOn"):
        program.retire(client, TABLE, "ours", "db1")

    assert keys(client) == {"lease"}


def test_retiring_again_with_another_node_is_refused(client: Any) -> None:
    program.retire(client, TABLE, "ours", "db1")

    with pytest.raises(Failure, match="LeaseMovedOn"):
        program.retire(client, TABLE, "ours", "db2")


def test_a_renewal_between_the_read_and_the_write_keeps_the_lease(
    client: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    read = program.read

    def read_while_the_agent_renews(*args: Any) -> Any:
        client.put_item(TableName=TABLE, Item=to_attributes(ITEM.but(token="t2")))
        return read(*args)

    monkeypatch.setattr(program, "read", read_while_the_agent_renews)

    with pytest.raises(client.exceptions.TransactionCanceledException):
        program.retire(client, TABLE, "ours", "db1")

    assert keys(client) == {"lease"}
