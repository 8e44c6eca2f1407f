"""Tearing a cluster down forgets its lease and nobody else's; the table goes with its last cluster."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import boto3
import pytest
from moto import mock_aws

from primacy.controller import aws, forget_cluster
from primacy_base.common.ownership import Owner

TABLE = "leases"


@pytest.fixture
def client(monkeypatch: pytest.MonkeyPatch) -> Iterator[Any]:
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "testing")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "testing")
    monkeypatch.delenv("AWS_ENDPOINT_URL", raising=False)
    with mock_aws():
        client = boto3.client("dynamodb", region_name="eu-central-1")
        client.create_table(
            TableName=TABLE,
            DeletionProtectionEnabled=True,
            Tags=[{"Key": "primacy", "Value": "store"}],
            BillingMode="PAY_PER_REQUEST",
            AttributeDefinitions=[
                {"AttributeName": name, "AttributeType": "S"} for name in ("cluster", "item")
            ],
            KeySchema=[
                {"AttributeName": "cluster", "KeyType": "HASH"},
                {"AttributeName": "item", "KeyType": "RANGE"},
            ],
        )
        yield client


def forget(client: Any, cluster: str) -> dict[str, object]:
    owner = Owner(cluster, client.meta.region_name)
    found: dict[str, object] = forget_cluster.forget(aws.clients(aws.session(owner.region)), TABLE, owner)
    return {key: value for key, value in found.items() if key != "why"}


def put(client: Any, *clusters: str) -> None:
    for cluster in clusters:
        for item in ("lease", "history#1"):
            client.put_item(TableName=TABLE, Item={"cluster": {"S": cluster}, "item": {"S": item}})


def clusters_in(client: Any) -> set[str]:
    return {item["cluster"]["S"] for item in client.scan(TableName=TABLE)["Items"]}


def test_another_clusters_lease_and_the_table_are_kept(client: Any) -> None:
    put(client, "ours", "theirs")
    assert forget(client, "ours") == {"changed": True, "items": 2, "table": "kept"}
    assert clusters_in(client) == {"theirs"}


def test_every_generation_of_the_cluster_is_deleted(client: Any) -> None:
    put(client, "ours", "ours#2", "ours#3", "ours-too", "ours-too#2")
    forget(client, "ours")
    assert clusters_in(client) == {"ours-too", "ours-too#2"}


def test_a_second_run_changes_nothing(client: Any) -> None:
    put(client, "theirs")
    assert forget(client, "ours")["changed"] is False
    assert clusters_in(client) == {"theirs"}


def test_the_table_is_deleted_with_its_last_cluster(client: Any) -> None:
    put(client, "ours")
    assert forget(client, "ours")["table"] == "gone"
    assert client.list_tables()["TableNames"] == []
    assert forget(client, "ours") == {"changed": False, "items": 0, "table": "gone"}
