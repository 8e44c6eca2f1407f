"""One DNS name leads to the primary, in whichever region it is. Lab hosts have no DNS, so the API tells."""

import pytest

from rehearsal.aws import client
from rehearsal.pair import SETTLE_S, region
from rehearsal.waiting import wait_for
from tests.lab.clusters import WRITER_NAME

from .promises import NODES

pytestmark = pytest.mark.lab


def addresses_of_the_name(pair):
    route53 = client(pair.first.lab, "route53")
    (zone,) = route53.list_hosted_zones()["HostedZones"]
    records = route53.list_resource_record_sets(HostedZoneId=zone["Id"])["ResourceRecordSets"]
    named = (one for one in records if (one["Name"], one["Type"]) == (f"{WRITER_NAME}.", "A"))
    return [value["Value"] for one in named for value in one["ResourceRecords"]]


def assert_the_name_leads_to(pair, writing):
    address = writing.nodes()[writing.primary()]
    wait_for(f"{WRITER_NAME} to be {address}", lambda: addresses_of_the_name(pair) == [address], SETTLE_S)
    by_name = f"service=writer host={WRITER_NAME} hostaddr={address}"  # verifies the certificate
    for cluster in pair.both:
        cluster.lab.execute(cluster.app, "psql", by_name, "-Xc", "select")


def test_the_writers_name_follows_a_switchover_and_a_takeover(pair):
    writing, standby = pair.wait_until_healthy(NODES)
    assert_the_name_leads_to(pair, writing)

    pair.switch_over(standby)
    pair.wait_until_healthy(NODES, standby)
    assert_the_name_leads_to(pair, standby)

    region(writing, "takeover", "--accept-loss", "--yes")
    pair.wait_until_healthy(NODES, writing)
    assert_the_name_leads_to(pair, writing)
