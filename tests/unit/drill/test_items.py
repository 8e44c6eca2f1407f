"""A drill's items in DynamoDB, as nodes of different releases share them."""

import json
from dataclasses import asdict

from tests.support.memory import MemoryLeaseStore

from primacy.node.drill.items import LIVE, LOCK, Drill, DrillItems, Part
from primacy.node.drill.plan import Plan


def test_fields_of_a_later_release_are_ignored():
    store, later = MemoryLeaseStore(), {"of_later": 1}
    drill = Drill("d", Plan("agent", "db1", "db3", "db1", "db2", 4, "quorum", 30), "ann", 1.0, until=181.0)
    part = Part("d", "ready", 2.0)
    store.put_record(
        LOCK.key, {"json": json.dumps(asdict(drill) | later | {"plan": asdict(drill.plan) | later})}
    )
    store.put_record(LIVE + "db2", {"json": json.dumps(asdict(part) | later)})

    assert DrillItems(store, lambda: 3.0).read() == (drill, {"db2": part})
