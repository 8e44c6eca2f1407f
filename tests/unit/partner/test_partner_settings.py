"""The inventory's part of a pair, and the changes that an attached node refuses."""

from __future__ import annotations

import pytest

from primacy_base.inventory import partner, variables

PAIR = {
    "primacy_cluster": "shop",
    "primacy_region": "eu-central-1",
    "primacy_node_count": 3,
    "primacy_partner": {"cluster": "shop-dr", "region": "eu-west-1", "secrets_dir": "/secrets"},
    "primacy_witness_region": "eu-north-1",
}
CONFIGURED = {"cluster": "shop-dr", "witness": {"region": "eu-north-1"}}
WANTED = {"primacy_pair": {"cluster": "shop-dr"}, "primacy_witness_region": "eu-north-1"}


@pytest.mark.parametrize(
    "change",
    [
        {},
        {"primacy_partner": {"cluster": "copy", "region": "eu-central-1"}},
        {"primacy_witness_region": "none", "primacy_egress": "endpoints"},
        {"primacy_partner": None, "primacy_ha_stack": "pacemaker"},
        {"primacy_writer_dns": {"name": "shop.db.internal"}},
        {"primacy_writer_dns": {"name": "a.b", "vpc_ids": ["vpc-0a1b2c3d", "eu-west-1/vpc-0a1b2c3d"]}},
    ],
)
def test_valid_partner_settings_are_accepted(change):
    assert variables.problems(PAIR | change, {}) == []


@pytest.mark.parametrize(
    ("change", "named"),
    [
        ({"primacy_partner": {"cluster": "shop-dr"}}, "region: ''"),
        ({"primacy_partner": {"cluster": "a", "region": "eu-west-1", "network": "x"}}, "network: 'x'"),
        (
            {"primacy_partner": {"cluster": "a", "region": "eu-west-1", "secrets_dir": "../a"}},
            "ABSOLUTE_PATH",
        ),
        ({"primacy_cluster": "shop-dr"}, "both clusters are called"),
        ({"postgresql_version": 13}, "pg_rewind"),
        ({"primacy_ha_stack": "pacemaker"}, "primacy change-stack"),
        ({"primacy_witness_region": ""}, "not a third region"),
        ({"primacy_witness_region": "eu-west-1"}, "not a third region"),
        ({"primacy_witness_region": "eu-central-1"}, "not a third region"),
        ({"primacy_egress": "endpoints"}, "cannot reach the witness"),
        ({"postgresql_settings": {"max_wal_senders": 5}}, "raise it to 6"),
        ({"primacy_writer_dns": {"name": "Shop.internal."}}, "WriterDnsRefused"),
        ({"primacy_writer_dns": {"vpc_ids": ["vpc-0a1b2c3d"]}}, "WriterDnsRefused"),
        ({"primacy_writer_dns": {"name": "a.b", "vpc_ids": "vpc-0a1b2c3d"}}, "vpc_ids"),
        ({"primacy_writer_dns": {"name": "a.b", "vpc_ids": ["10.1.0.0/16"]}}, "vpc_ids"),
        (
            {"primacy_partner": {}, "primacy_writer_dns": {"name": "a.b"}, "primacy_egress": "endpoints"},
            "Route 53",
        ),
    ],
)
def test_invalid_partner_settings_are_refused_by_name(change, named):
    assert any(named in problem for problem in variables.problems(PAIR | change, {}))


@pytest.mark.parametrize("change", [{"primacy_pair": {}}, {"primacy_witness_region": "none"}])
@pytest.mark.parametrize("state", ["writer", "standby", "taking over", "", "unattached", "detached"])
def test_a_nodes_partner_and_witness_may_change_only_when_unattached_or_detached(change, state):
    found = list(partner.node_problems(WANTED | change, "db1", CONFIGURED, state))

    assert len(found) == (state not in ("unattached", "detached"))
    assert list(partner.node_problems(WANTED, "db1", CONFIGURED, state)) == []
