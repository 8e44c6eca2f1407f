"""A standby leader that would not serve is known before a switchover (X7)."""

from __future__ import annotations

from dataclasses import replace

import pytest
from tests.unit.core.test_region_rules import FAR, LEADING, holding, view
from tests.unit.core.test_rules import DB1, STANDBY, report

from failover_agent.core.monitoring.health import Health
from failover_agent.core.regions import readiness
from failover_agent.core.regions.partner import PartnerAnswer
from failover_agent.json_values import decode, encode

LEADER = replace(FAR, server=LEADING, leads=True)


@pytest.mark.parametrize(
    ("change", "is_refused"),
    [
        ({}, False),
        ({"nofailover": True, "in_cooldown": True}, False),
        ({"nofailover": True}, True),
        ({"paused": True}, True),
        ({"drained": True}, True),
        ({"doing": "rewind"}, True),
        ({"health": Health(full=True)}, True),
        ({"health": Health(hung=True)}, True),
        ({"server": replace(LEADING, held="max_connections")}, True),
    ],
)
def test_an_older_agents_answer_is_judged_by_its_report(change, is_refused: bool) -> None:
    older = encode(PartnerAnswer(None, replace(LEADER, **change)))
    del older["obstacle"]

    found = readiness.obstacle(decode(PartnerAnswer, older))

    assert (found is not None) == is_refused
    assert not found or all(
        command.startswith("primacy -i PARTNER_INVENTORY ") for command in found.remedy.split("`")[1::2]
    )


@pytest.mark.parametrize(
    ("mode", "change", "is_refused"),
    [
        ("strict", {}, False),
        ("strict", None, True),
        ("quorum", None, False),
        ("strict", {"nofailover": True}, True),
        ("strict", {"health": Health(full=True)}, True),
        ("strict", {"server": replace(STANDBY, upstream="db2", streaming=False)}, True),
        ("strict", {"server": replace(STANDBY, upstream="db2", received_lsn=1)}, True),
    ],
)
def test_strict_mode_needs_a_standby_that_would_acknowledge(mode: str, change, is_refused: bool) -> None:
    end = 2 * readiness.BEHIND_BYTES
    seen = holding("standby", 1, view("writer", 1))
    item = seen.held_lease.item.but(pairing=replace(seen.held_lease.item.pairing, mode=mode))
    peer = report(DB1, replace(STANDBY, upstream="db2", received_lsn=end))
    heard = () if change is None else (replace(peer, report=replace(peer.report, **change)),)
    seen = seen.but(
        held_lease=replace(seen.held_lease, item=item),
        peer_reports=heard,
        server=replace(LEADING, received_lsn=end),
    )

    assert (readiness.of_standbys(seen, 2) is not None) == is_refused
