"""The nodes' inline policies are put, deleted or left alone, and measured as IAM measures them."""

from typing import Any

import pytest

from primacy_base.inventory.node_policies import inline_policies, longest_values, policy_excess, policy_sizes

AGENT = {"Version": "2012-10-17", "Statement": [{"Sid": "Lease"}]}
OTHER = {"Statement": [{"Sid": "Other"}]}


def test_the_statements_for_s3_follow_the_agents_own() -> None:
    assert inline_policies(AGENT, [{"Sid": "S3"}], rotation=None, partner=None) == {
        "failover-agent": {"Version": "2012-10-17", "Statement": [{"Sid": "Lease"}, {"Sid": "S3"}]}
    }


@pytest.mark.parametrize(
    ("rotation", "partner", "expected"),
    [
        (OTHER, None, {"rotation": OTHER}),
        ({}, None, {"rotation": {}}),
        (None, OTHER, {"partner": OTHER}),
        (None, {"Statement": None}, {"partner": {}}),
    ],
)
def test_a_policy_without_statements_is_empty_so_that_it_is_deleted(
    rotation: Any, partner: Any, expected: dict[str, Any]
) -> None:
    policies = inline_policies(AGENT, [], rotation=rotation, partner=partner)

    assert policies == {"failover-agent": AGENT} | expected


def test_white_space_and_empty_policies_do_not_count() -> None:
    sizes = policy_sizes({"put": {"Action": ["a", "b"]}, "deleted": {}})

    assert sizes == {"put": len('{"Action":["a","b"]}')}


def test_the_policies_may_fill_the_limit_together_but_not_exceed_it() -> None:
    assert policy_excess({"agent": 10000, "backup": 240}) == ""
    assert policy_excess({"agent": 10000, "backup": 241}).startswith(
        "10241 characters (agent 10000, backup 241)"
    )


def test_a_partner_and_a_dns_name_count_only_if_the_inventory_has_them() -> None:
    alone = longest_values("eu-west-1", 3, "", None)
    paired = longest_values("eu-west-1", 3, "db.internal", {"cluster": "far", "region": "us-east-1"})

    assert (alone["writer_record"], alone["partner"], len(alone["route_table_ids"])) == ({}, {}, 3)
    assert paired["writer_record"]["name"] == "db.internal"
    assert paired["partner"]["backup"]["stanza"].startswith("far-g")
