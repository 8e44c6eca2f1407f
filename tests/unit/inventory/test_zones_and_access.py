"""primacy_avoid_azs and primacy_ssh_cidrs are refused where they cannot work."""

import pytest

from primacy_base.inventory import Refused, access, zones

AZS = ["eu-central-1a", "eu-central-1b"]


@pytest.mark.parametrize(
    ("avoided", "remedy"), [(["a"], "eu-central-1a"), (["euc1-az2"], "--zone-ids euc1-az2"), (AZS, "append")]
)
def test_only_some_of_the_clusters_zones_can_be_avoided(avoided, remedy):
    zones.check({"primacy_azs": AZS, "primacy_avoid_azs": AZS[:1]})

    with pytest.raises(Refused, match=remedy):
        zones.check({"primacy_azs": AZS, "primacy_avoid_azs": avoided})


@pytest.mark.parametrize(("group", "refusals"), [("up", 1), ("avoided", 0)])
def test_a_plugin_that_does_not_skip_an_avoided_host_is_refused(group, refusals):
    host = {"primacy_avoid_azs": AZS[:1], "primacy_az": AZS[0], "group_names": ["db", group]}

    assert len(zones.unskipped({"db1": host})) == refusals


@pytest.mark.parametrize(
    "flaw",
    [
        {"primacy_ssh_cidrs": ["office"]},
        {"primacy_ssh_cidrs": ["2001:db8::/32"]},
        {"primacy_egress": "endpoints"},
    ],
)
def test_jump_hosts_need_ipv4_networks_and_nat_instances(flaw):
    values = {"primacy_ssh_cidrs": ["203.0.113.7", "198.51.100.0/24"]}
    access.check(values)

    with pytest.raises(Refused, match="SshAccessRefused"):
        access.check(values | flaw)
