"""The lab's resolver learns the records of private zones, so that prove.yml can connect through them."""

from __future__ import annotations

from tests.contract.provisioning.governed import REGION, Account, account

__all__ = ["account"]


def test_a_changed_record_reaches_the_network(account: Account) -> None:
    route53, vpc = account.lab.client("route53"), {"VPCRegion": REGION, "VPCId": account.lab.vpc}
    zone = route53.create_hosted_zone(
        Name="db.internal", CallerReference="1", VPC=vpc, HostedZoneConfig={"PrivateZone": True}
    )
    for address in ("10.0.11.4", "10.0.12.4"):
        record = {"Name": "db.internal.", "Type": "A", "TTL": 5, "ResourceRecords": [{"Value": address}]}
        batch = {"Changes": [{"Action": "UPSERT", "ResourceRecordSet": record}]}

        route53.change_resource_record_sets(HostedZoneId=zone["HostedZone"]["Id"], ChangeBatch=batch)

        assert account.lab.wires.network.records == ((account.lab.vpc, "db.internal", address),)
