"""What agents of release 0.1.0 wrote is read, and what an agent does not know whole it never writes again.

`a42a8e5.json` was written by that release: reports, seals, promises, notes, and writes to be carried.
"""

from __future__ import annotations

import json
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from failover_agent.adapters.http import relay_json
from failover_agent.core.failover.seals import Seal, Sealed
from failover_agent.core.lease.promises import Promise
from failover_agent.core.lease.relay import RouteChange
from failover_agent.core.model import LEASE_SCHEMA_VERSION, LeaseItem, NodeReport, Unknown, Version
from failover_agent.json_values import NotUnderstood, decode, decode_item, encode

WRITTEN: dict[str, Any] = json.loads((Path(__file__).parent / "a42a8e5.json").read_text())
ITEM = decode_item(WRITTEN["item"])


@pytest.mark.parametrize(
    ("name", "kind"),
    [
        ("report", NodeReport),
        ("silent_report", NodeReport),
        ("seal", Seal),
        ("sealed", Sealed),
        ("promise", Promise),
        ("change", RouteChange),
        ("item", LeaseItem),
        ("item_paused", LeaseItem),
    ],
)
def test_a_released_value_is_read_and_written_again_with_every_field(name: str, kind: type) -> None:
    again, written = encode(decode(kind, WRITTEN[name])), dict(WRITTEN[name])

    for part in ("server", "health", "kept"):
        assert again.pop(part, {}).items() >= written.pop(part, {}).items()
    assert again.items() >= written.items()


def test_silence_stays_unknown_and_never_becomes_a_server() -> None:
    assert decode(NodeReport, WRITTEN["silent_report"]).server == Unknown("timeout")


def test_a_write_that_it_wants_carried_is_the_same_after_the_way() -> None:
    assert relay_json.decode_write(WRITTEN["write"]) == (ITEM, Version(4, "t3"))
    assert relay_json.decode_write(relay_json.encode_write(ITEM, Version(4, "t3"))) == (
        ITEM,
        Version(4, "t3"),
    )


@pytest.mark.parametrize(
    "change",
    [
        {"from_the_future": 1},
        {"holder": {**WRITTEN["item"]["holder"], "from_the_future": 1}},
        {"sync": {**WRITTEN["item"]["sync"], "from_the_future": 1}},
        {"schema_version": LEASE_SCHEMA_VERSION + 1},
        {"epoch": True},
        {"epoch": "4"},
        {"claim_needs": "luck"},
    ],
    ids=str,
)
def test_an_item_that_is_not_known_whole_is_refused_and_never_trimmed(change: dict[str, object]) -> None:
    with pytest.raises(NotUnderstood):
        decode_item({**WRITTEN["item"], **change})
    with pytest.raises(NotUnderstood):
        relay_json.decode_write({**WRITTEN["write"], "item": {**WRITTEN["item"], **change}})


def test_a_held_lease_has_no_field_that_the_last_release_would_refuse() -> None:
    assert "have_all_wal" not in encode(ITEM)
    assert decode_item(encode(replace(ITEM, holder=None, have_all_wal=()))).have_all_wal == ()


def test_a_released_or_paused_lease_survives_its_note() -> None:
    for item in (replace(ITEM, holder=None), replace(ITEM, paused="2026-11-29T14:52:29Z", schema_version=3)):
        assert decode_item(json.loads(json.dumps(encode(item)))) == item
