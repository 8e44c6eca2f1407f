"""The moto speed-ups do not change its responses."""

from __future__ import annotations

from typing import Any

import pytest
from moto.core.serialize import BaseJSONSerializer, XFormedAttributePicker
from tests.unit.ec2_lab.api_lab import Lab
from tests.unit.ec2_lab.test_api_endpoints import make_table

from ec2_lab.api import moto_speed

KINDS: dict[str, Any] = {
    "text": {"S": ""},
    "number": {"N": "7"},
    "no": {"BOOL": False},
    "nothing": {"NULL": True},
    "bytes": {"B": b"\x00\xff"},
    "set": {"SS": ["a"]},
    "empty": {"L": []},
}


def test_the_answers_are_motos_own(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    store, ec2, key = lab.client("dynamodb"), lab.client("ec2"), {"cluster": {"S": "c"}}
    make_table(store)
    item = {**key, **KINDS, "nested": {"L": [{"M": KINDS}]}}
    store.put_item(TableName="leases", Item=item)
    lab.until_state(lab.run("db1")[0], "running")

    def answers() -> tuple[object, ...]:
        return (
            store.get_item(TableName="leases", Key=key)["Item"],
            ec2.describe_route_tables()["RouteTables"],
            ec2.describe_instances()["Reservations"],
        )

    quick = answers()
    monkeypatch.setattr(XFormedAttributePicker, "get_possible_keys", moto_speed.MOTOS_NAMES)
    monkeypatch.setattr(BaseJSONSerializer, "_serialize_type_structure", moto_speed.MOTOS_STRUCTURE)

    assert quick == answers()
    assert quick[0] == item
