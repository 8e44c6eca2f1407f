"""A dry call of `applied` writes nothing, and answers as the real one only if that would change nothing."""

from __future__ import annotations

from pathlib import Path

import pytest
from tests.unit.ec2_lab.api_lab import fresh_lab

from primacy.controller import applied, aws


def test_a_dry_call_tells_whether_the_record_is_due(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    inventory = tmp_path / "hosts.yml"

    def call(count: int, *, is_complete: bool, dry: bool = False) -> dict[str, object]:
        inventory.write_text(f"all: {{vars: {{primacy_node_count: {count}}}}}")
        return applied.main(
            "", "leases", "shop", [str(inventory)], is_needed=True, is_complete=is_complete, dry=dry
        )

    with fresh_lab(tmp_path) as lab:
        dynamodb = lab.client("dynamodb")
        keys = {"cluster": "HASH", "item": "RANGE"}
        dynamodb.create_table(
            TableName="leases",
            KeySchema=[{"AttributeName": name, "KeyType": kind} for name, kind in keys.items()],
            AttributeDefinitions=[{"AttributeName": name, "AttributeType": "S"} for name in keys],
            BillingMode="PAY_PER_REQUEST",
        )
        monkeypatch.setattr(aws, "client", lambda *_: dynamodb)

        for count, is_complete in ((2, False), (2, True), (3, False), (2, False)):
            before = [call(count, is_complete=is_complete, dry=True) for _ in range(2)]
            real = call(count, is_complete=is_complete)

            assert real not in before
            assert call(count, is_complete=is_complete, dry=True) == real == {"changed": False}
