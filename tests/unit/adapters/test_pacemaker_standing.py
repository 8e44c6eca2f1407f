"""A node counts as off only where a Pacemaker says so that has quorum, and would have fenced it."""

from __future__ import annotations

import pytest

from failover_agent.adapters.pacemaker.inspect import membership_in
from failover_agent.core.model import Unknown

STATUS = """
<pacemaker-result>
  <summary>
    <current_dc present="true" with_quorum="{quorum}"/>
    <cluster_options stonith-enabled="{fences}" maintenance-mode="{hands_off}"/>
  </summary>
  <nodes><node name="db1" online="{online}" pending="{pending}" unclean="{unclean}"/></nodes>
</pacemaker-result>
"""
OFF = {
    "quorum": True,
    "fences": True,
    "hands_off": False,
    "online": False,
    "pending": False,
    "unclean": False,
}


def status(turned: str = "") -> str:
    return STATUS.format(**{name: str(value != (name == turned)).lower() for name, value in OFF.items()})


@pytest.mark.parametrize(
    ("turned", "standing"), [("", "off"), ("unclean", "lost"), ("online", "member"), ("pending", "member")]
)
def test_a_node_stands_as_pacemaker_shows_it(turned: str, standing: str) -> None:
    assert membership_in(status(turned), "db1") == standing


@pytest.mark.parametrize("turned", ["quorum", "fences", "hands_off"])
def test_membership_is_unknown_if_pacemaker_would_not_fence(turned: str) -> None:
    assert isinstance(membership_in(status(turned), "db1"), Unknown)


def test_a_stranger_and_half_an_answer_are_unknown() -> None:
    assert isinstance(membership_in(status(), "db2"), Unknown)
    assert isinstance(membership_in(status()[:50], "db1"), Unknown)
