"""A replacement ends only once the new node has joined. A failure restarts only a node that it stopped."""

from __future__ import annotations

from unittest.mock import Mock

import pytest
from tests.unit.replace.surveys import instance, survey_of

from primacy.cli.hosts.replacement import run
from primacy.cli.hosts.replacement.plan import Plan, Request

pytestmark = pytest.mark.guard

ROLES = {"db2": "db", "nat-a": "nat"}
PAIRED = {"primacy_partner": {"cluster": "far"}}


@pytest.fixture
def parts(monkeypatch):
    """The hosts and AWS. tests/contract/replace has the lab's API."""
    parts = Mock()
    parts.replacement.former_instances.return_value = []
    parts.replacement.outdated_volumes.return_value = []
    parts.replacement.spares.return_value = []
    parts.safeguards.after_playbooks.return_value = []

    for name in (
        "egress",
        "node",
        "partners",
        "read_cluster",
        "replacement",
        "safeguards",
        "say",
        "take_survey",
    ):
        monkeypatch.setattr(run, name, getattr(parts, name))
    return parts


def replacing(parts, host, *, partner=None, settings=None, has_stopped_node=False):
    survey = survey_of(instances={"nat-a": instance("nat-a", "nat")}, settings=settings)
    parts.take_survey.return_value = survey
    return run._Run(parts.cluster, Plan(Request(host), survey, ROLES[host], ""), partner, has_stopped_node)


@pytest.mark.parametrize(
    ("host", "partner", "steps"),
    [
        ("db2", None, ["partners.require_source", "node.await_joined"]),
        ("db2", "far", ["partners.admit", "node.await_joined"]),
        ("nat-a", "far", ["egress.move_back"]),
    ],
)
def test_a_host_counts_as_replaced_only_once_it_does_its_work(parts, host, partner, steps):
    replacing(parts, host, partner=partner).finish()

    deciding = ("partners.", "node.", "egress.", "replacement.untag")
    assert [name for name, _, _ in parts.mock_calls if name.startswith(deciding)] == [
        *steps,
        "replacement.untag",
    ]


@pytest.mark.parametrize(
    ("host", "settings", "partner", "is_reminded"),
    [
        ("db2", PAIRED, None, True),
        ("db2", PAIRED, "far", False),
        ("db2", {}, None, False),
        ("nat-a", PAIRED, None, False),
    ],
)
def test_only_a_node_that_the_partner_has_yet_to_admit_leaves_a_step_to_the_operator(
    parts, host, settings, partner, is_reminded
):
    replacing(parts, host, partner=partner, settings=settings).finish()

    assert ("PARTNER_INVENTORY" in str(parts.say.mock_calls)) == is_reminded


@pytest.mark.parametrize(
    ("member", "has_stopped_node", "starts"),
    [("i-db2", True, 1), ("i-db2", False, 0), ("i-new", True, 0)],
)
def test_a_failure_starts_only_a_node_that_this_run_has_stopped_and_not_yet_given_up(
    parts, member, has_stopped_node, starts
):
    parts.read_cluster.instances.return_value = [{"InstanceId": member}]

    for safeguard in replacing(parts, "db2", has_stopped_node=has_stopped_node).still_off():
        safeguard.restore()

    assert parts.node.start.call_count == starts
