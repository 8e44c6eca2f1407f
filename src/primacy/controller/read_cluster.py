"""Print, as JSON, the cluster's AWS resources that cannot be changed. Changes nothing.

Usage: read_cluster.py REGION CLUSTER SECRETS_DIR. `primacy.inventory.differences` compares the output with
the inventory. Instances that Primacy did not launch, such as pooler hosts, are left out.
"""

from __future__ import annotations

import json
import re
import sys
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import boto3
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError
from cryptography import x509

from primacy.controller.ownership.iam import MEMBERS

DATA_DEVICE = "/dev/sdf"
PREFIX = "primacy:iam-prefix"  # an instance's tag, unless primacy_iam_prefix is the cluster's name
PLANNED = re.compile(r"db\d+|app1|quorum1|mon1|nat-[a-z]")  # the names in provision_machines
PATIENT = Config(retries={"total_max_attempts": 8, "mode": "standard"})
BRIEF = Config(connect_timeout=5, read_timeout=8, retries={"total_max_attempts": 2, "mode": "standard"})


def read(session: Any, cluster: str, secrets: Path) -> dict[str, Any]:
    """Raises ClientError or BotoCoreError if EC2 does not answer in the session's region."""
    ec2 = session.client("ec2", config=PATIENT)
    tagged = [{"Name": "tag:primacy:cluster", "Values": [cluster]}]
    members = instances(ec2, cluster)
    launched = {
        one["InstanceId"]: one
        for one in members
        if prefix_of(one, cluster) and PLANNED.fullmatch(tag(one, "Name"))
    }
    # These secrets belong to a cluster that was built, and it is not here.
    is_missing = not members and (secrets / "system-identifier").is_file()
    return {
        "has_secrets": (secrets / "ca.key").is_file() or (secrets / "ssh/id_ed25519").is_file(),
        "recorded_name": _recorded_name(secrets) if is_missing else "",
        "other_regions": _other_regions(session, ec2, cluster) if is_missing else [],
        "own_key": own_key(session.client("kms", config=BRIEF), cluster) if launched else "",
        "vpcs": {
            vpc["VpcId"]: [
                vpc["CidrBlock"],
                *(b["CidrBlock"] for b in vpc.get("CidrBlockAssociationSet", ())),
            ]
            for vpc in ec2.describe_vpcs(Filters=tagged)["Vpcs"]
        },
        "subnets": [
            {
                "id": one["SubnetId"],
                "name": name,
                "kind": kind,
                "az": one["AvailabilityZone"],
                "cidr": one["CidrBlock"],
            }
            for one in ec2.describe_subnets(Filters=tagged)["Subnets"]
            for kind in ("private", "public")
            if (name := tag(one, "Name")) == f"{cluster}-{kind}-{one['AvailabilityZone']}"
        ],
        "instances": [
            {
                "name": tag(one, "Name"),
                "role": tag(one, "primacy:role"),
                "az": one["Placement"]["AvailabilityZone"],
                "vpc": one["VpcId"],
                "subnet": one["SubnetId"],
                "iam_prefix": prefix_of(one, cluster),
                "profile": one.get("IamInstanceProfile", {}).get("Arn", "").partition(":instance-profile")[2],
            }
            for one in launched.values()
        ],
        "volumes": _volumes(ec2, launched) if launched else [],
    }


def instances(ec2: Any, cluster: str) -> list[dict[str, Any]]:
    filters = [{"Name": "tag:primacy:cluster", "Values": [cluster]}, MEMBERS]
    pages = ec2.get_paginator("describe_instances").paginate(Filters=filters)
    found = [one for page in pages for group in page["Reservations"] for one in group["Instances"]]
    return sorted(found, key=lambda one: tag(one, "Name"))


def prefix_of(instance: Mapping[str, Any], cluster: str) -> str:
    """Return the instance's primacy_iam_prefix, or an empty string if Primacy did not launch it."""
    return tag(instance, PREFIX) or (cluster if instance.get("KeyName") == cluster else "")


def _volumes(ec2: Any, launched: dict[str, Any]) -> list[dict[str, Any]]:
    filters = [{"Name": "attachment.instance-id", "Values": list(launched)}]
    return [
        {
            "name": f"the volume {volume['VolumeId']} of {tag(launched[attached['InstanceId']], 'Name')}",
            "is_root": attached["Device"] != DATA_DEVICE,
            "gib": volume["Size"],
            "key": volume.get("KmsKeyId", ""),
        }
        for page in ec2.get_paginator("describe_volumes").paginate(Filters=filters)
        for volume in page["Volumes"]
        for attached in volume["Attachments"]
        if attached["InstanceId"] in launched
        and attached["Device"] in (launched[attached["InstanceId"]]["RootDeviceName"], DATA_DEVICE)
    ]


def own_key(kms: Any, cluster: str) -> str | None:
    """Return the ARN of the key that `primacy_kms_key: create` made. Empty: there is none. None: unknown."""
    try:
        return str(kms.describe_key(KeyId=f"alias/primacy-{cluster}")["KeyMetadata"]["Arn"])
    except ClientError as error:
        return "" if error.response["Error"]["Code"] == "NotFoundException" else None
    except BotoCoreError:  # a controller inside a VPC may reach EC2 and not KMS
        return None


def _recorded_name(secrets: Path) -> str:
    """Return the cluster's name from its CA certificate, where every release has put it."""
    if (secrets / "cluster-name").is_file():  # the CA was the partner's
        return (secrets / "cluster-name").read_text().strip()
    if not (secrets / "ca.crt").is_file():
        return ""
    subject = x509.load_pem_x509_certificate((secrets / "ca.crt").read_bytes()).subject
    names = (str(one.value) for one in subject.get_attributes_for_oid(x509.NameOID.COMMON_NAME))
    return next((name.split()[0] for name in names if name.endswith(" cluster authority")), "")


def _other_regions(session: Any, ec2: Any, cluster: str) -> list[str]:
    """Return the regions with instances of this cluster, among those that the account may use."""

    def has_cluster(client: Any) -> bool:
        try:
            return bool(instances(client, cluster))
        except (ClientError, BotoCoreError):
            return False

    regions = [one["RegionName"] for one in ec2.describe_regions()["Regions"]]
    clients = [session.client("ec2", region_name=region, config=BRIEF) for region in regions]
    with ThreadPoolExecutor(8) as threads:
        return [region for region, has in zip(regions, threads.map(has_cluster, clients), strict=True) if has]


def tag(resource: Mapping[str, Any], key: str) -> str:
    return next((str(one["Value"]) for one in resource.get("Tags", ()) if one["Key"] == key), "")


if __name__ == "__main__":
    region, cluster, secrets = sys.argv[1:]
    try:
        json.dump(read(boto3.session.Session(region_name=region), cluster, Path(secrets)), sys.stdout)
    except (ClientError, BotoCoreError) as error:
        sys.exit(
            f"ClusterUnreadable: cannot compare the cluster '{cluster}' in primacy_region '{region}' with the"
            f" inventory: {error}. Nothing was changed. HINT: check the region, your credentials, and"
            " that they allow ec2:Describe*."
        )
