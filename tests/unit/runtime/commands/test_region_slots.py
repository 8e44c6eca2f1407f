"""A region switchover loses every logical slot, so the writer's agent refuses it without consent."""

from __future__ import annotations

from types import SimpleNamespace

import pytest
from tests.support.world import World

from failover_agent.core.replication.slots import Slot
from failover_agent.core.requests import OperatorRequest
from failover_agent.errors import LogicalSlotsLost
from failover_agent.runtime.regions import switching


class HandedOverError(Exception):
    """Ends the command where it would begin to change something."""


@pytest.mark.guard
@pytest.mark.parametrize("is_created_meanwhile", [False, True])
@pytest.mark.parametrize(
    ("may_lose", "end"),
    [
        ([], LogicalSlotsLost),
        (["other"], LogicalSlotsLost),
        (["cdc"], HandedOverError),
        (None, HandedOverError),
    ],
)
def test_a_slot_is_left_behind_only_with_consent(monkeypatch, is_created_meanwhile, may_lose, end):
    def create_slot(**_):
        world.postgres("db1").logical = (Slot("cdc", 50, logical=True, failover=True),)

    def hand_over(*_):
        raise HandedOverError

    world = World("db1", "db2")
    world.bring_up()
    if not is_created_meanwhile:
        create_slot()
    waits = SimpleNamespace(for_replay=lambda *_: None, for_checkpoint=create_slot)
    monkeypatch.setattr(switching, "LongWaits", lambda _: waits)
    monkeypatch.setattr(switching, "log_request", hand_over)
    step = SimpleNamespace(
        context=world.nodes["db1"].agent.context,
        call=SimpleNamespace(request=OperatorRequest("region", {"may_lose": may_lose})),
        partner="west",
        regions=SimpleNamespace(cluster="east"),
        attached=lambda: SimpleNamespace(state="writer"),
        held_lease=lambda: SimpleNamespace(epoch=1),
    )

    with pytest.raises(end):
        switching.switch_over(step)
