"""Before it asks, a rolling command says what applies to the hosts that it changes, and which it skips."""

from __future__ import annotations

from unittest.mock import Mock

import pytest
from tests.unit.operator.shop import Shop, shop

from primacy.cli.commands import rolling
from primacy.cli.console.errors import Unreachable
from primacy.cli.shared import procedure

__all__ = ["shop"]

TOPICS = ("one at a time", "sessions", "hands over", "carries the routes", "no egress")


def topics(shop: Shop, typed: str) -> list[str]:
    said = shop.run(f"{typed} --dry-run").output
    return [topic for topic in TOPICS if topic in said]


def nat(state: str = "running") -> dict[str, object]:
    return {"group_names": ["nat"], "ec2_state": {"name": state}, "primacy_instance": {"id": f"i-{state}"}}


@pytest.mark.parametrize("typed", ["resize", "resize --dry-run", "update"])
def test_a_stopped_instance_is_named_before_the_question(shop: Shop, typed: str) -> None:
    shop.hosts |= {"nat-a": nat(), "nat-b": nat("stopped")}

    said = shop.run(typed, answer="n\n").output

    assert ("nat-b" in said, "--instance-ids i-stopped" in said, "i-running" in said) == (True, True, False)
    assert shop.changes() == []


@pytest.mark.parametrize(
    ("typed", "expected"),
    [
        ("restart db2", ["sessions"]),
        ("restart db2 --pending", ["sessions"]),
        ("restart db1", ["sessions", "hands over"]),
        ("restart", ["one at a time", "sessions", "hands over"]),
        ("update --skip db1", ["one at a time", "sessions"]),
    ],
)
def test_only_the_primary_hands_over(shop: Shop, typed: str, expected: list[str]) -> None:
    assert topics(shop, typed) == expected


def test_any_node_may_be_the_primary_if_none_answers(shop: Shop, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(procedure, "choose", Mock(side_effect=Unreachable("shop", "no node answers")))

    assert topics(shop, "restart db2") == ["sessions", "hands over"]


@pytest.mark.parametrize("typed", ["restart", "update", "resize", "backup enable"])
def test_an_only_node_has_no_standby_to_hand_over_to(shop: Shop, typed: str) -> None:
    shop.hosts = {"db1": shop.hosts["db1"]}

    assert topics(shop, typed) == ["sessions"]


@pytest.mark.parametrize(
    ("running", "expected"),
    [(["nat-a", "nat-b"], ["one at a time", "carries the routes"]), (["nat-a"], ["no egress"])],
)
def test_resizing_nat_instances_concerns_only_the_egress(
    shop: Shop, monkeypatch: pytest.MonkeyPatch, running: list[str], expected: list[str]
) -> None:
    shop.hosts |= {"nat-b": nat("stopped")} | dict.fromkeys(running, nat())
    described = {"instance_types": {"nat": "b"}, "instances": [[name, "nat", "a"] for name in running]}
    monkeypatch.setattr(rolling, "describe", lambda *_: described)

    assert topics(shop, "resize") == expected
