"""Before it asks, a rolling command says what applies to the hosts that it changes, and which it skips."""

from __future__ import annotations

import pytest
from tests.unit.operator.shop import Shop, shop

__all__ = ["shop"]


def nat(state: str = "running") -> dict[str, object]:
    return {"group_names": ["nat"], "ec2_state": {"name": state}, "primacy_instance": {"id": f"i-{state}"}}


@pytest.mark.parametrize("typed", ["resize", "resize --dry-run", "update"])
def test_a_stopped_instance_is_named_before_the_question(shop: Shop, typed: str) -> None:
    shop.hosts |= {"nat-a": nat(), "nat-b": nat("stopped")}

    said = shop.run(typed, answer="n\n").output

    assert ("nat-b" in said, "--instance-ids i-stopped" in said, "i-running" in said) == (True, True, False)
    assert shop.changes() == []
