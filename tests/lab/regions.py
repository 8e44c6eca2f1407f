"""A region switchover for the tests whose writer has a logical slot."""

from __future__ import annotations

from typing import Any

from rehearsal.cluster import Cluster
from rehearsal.pair import ORDER_S, name_of, region
from rehearsal.waiting import wait_for


def switch_over_losing_slots(to: Cluster) -> dict[str, Any]:
    """Repeat the request until it is accepted: a standby leader that has just started is refused."""

    def accepted() -> dict[str, Any] | None:
        consent = ("--yes", "--lose-logical-slots", "--reason", "a test")
        told = region(to, "switchover", "--to", name_of(to), *consent, check=False)
        if "error" in told:
            print(told["message"])
            return None
        return told

    return wait_for(f"a switchover to {name_of(to)} to be accepted", accepted, ORDER_S, 1, to.needs())
