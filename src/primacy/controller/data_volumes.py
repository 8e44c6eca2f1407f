"""Read the size of a cluster's data volumes, or bring them in line with the inventory.

Usage: data_volumes.py REGION size CLUSTER…    prints the largest volume's size in GiB, or 0
       data_volumes.py REGION apply WISH       prints {"changed": [text…], "sizes_gib": {volume ID: size}}

WISH is JSON with the fields of `Wish`. The volumes of stopped nodes are included.
"""

from __future__ import annotations

import json
import sys
import time
from dataclasses import dataclass
from typing import Any

import boto3
from botocore.exceptions import BotoCoreError, ClientError

from primacy.controller.ownership.iam import MEMBERS
from primacy.controller.read_cluster import DATA_DEVICE, PATIENT

USABLE_WITHIN_S = 600.0


@dataclass(frozen=True, slots=True)
class Wish:
    cluster: str
    size_gib: int  # a minimum
    iops: int = 0  # 0: leave it as it is
    throughput: int = 0
    autoscaling: bool = False  # the nodes' policy needs tags on the volumes
    check_mode: bool = False


class NotModified(Exception):
    """Some volumes differ from the inventory. The others have been modified."""


def of_nodes(ec2: Any, *clusters: str) -> list[tuple[str, dict[str, Any]]]:
    """Return each node's name and data volume."""
    nodes = [
        {"Name": "tag:primacy:cluster", "Values": clusters},
        {"Name": "tag:primacy:role", "Values": ["db", "db_next"]},
    ]
    pages = ec2.get_paginator("describe_instances").paginate(Filters=[*nodes, MEMBERS])
    names = {
        device["Ebs"]["VolumeId"]: _tags(one).get("Name", one["InstanceId"])
        for one in pages.search("Reservations[].Instances[]")
        for device in one["BlockDeviceMappings"]
        if device["DeviceName"] == DATA_DEVICE
    }
    volumes = ec2.describe_volumes(Filters=_by_id(*names))["Volumes"] if names else []
    return [(names[volume["VolumeId"]], volume) for volume in volumes]


def apply(ec2: Any, wish: Wish) -> dict[str, object]:
    """Modify and tag the volumes, and wait until their sizes are usable. Raises NotModified."""
    tags = {"primacy:cluster": wish.cluster, "primacy:volume": "data"} if wish.autoscaling else {}
    changed, refused, modified, sizes_gib = [], [], {}, {}
    for node, volume in of_nodes(ec2, wish.cluster):
        volume_id = volume["VolumeId"]
        name = f"{volume_id} of {node}"
        sizes_gib[volume_id] = max(wish.size_gib, volume["Size"])
        wanted = {"Size": sizes_gib[volume_id], "Iops": wish.iops, "Throughput": wish.throughput}
        differing = {key: value for key, value in wanted.items() if value and value != volume.get(key)}
        try:
            if missing := [{"Key": k, "Value": v} for k, v in tags.items() if _tags(volume).get(k) != v]:
                changed.append(f"{name}: tags")
                if not wish.check_mode:
                    ec2.create_tags(Resources=[volume_id], Tags=missing)
            if differing:
                changed.append(f"{name}: {differing}")
                if not wish.check_mode:
                    ec2.modify_volume(VolumeId=volume_id, **differing)  # one request: EBS allows four a day
                    modified[volume_id] = name
        except ClientError as error:
            refused.append(f"{name}: {error}")
    refused += [f"{name}: {why}" for each, name in modified.items() if (why := _await_usable(ec2, each))]
    if refused:
        raise NotModified("; ".join(refused))
    return {"changed": changed, "sizes_gib": sizes_gib}


def _await_usable(ec2: Any, volume_id: str) -> str:
    """Return why the modification has not reached `optimizing`; empty once it has."""
    deadline = time.monotonic() + USABLE_WITHIN_S
    while time.monotonic() < deadline:
        time.sleep(1)  # EC2 sends no notification
        for last in ec2.describe_volumes_modifications(Filters=_by_id(volume_id))["VolumesModifications"]:
            if last["ModificationState"] == "failed":
                return f"the modification failed ({last.get('StatusMessage', 'no reason given')})"
            if last["ModificationState"] != "modifying":
                return ""
    return f"still `modifying` after {USABLE_WITHIN_S:g} s"


def _by_id(*volume_ids: str) -> list[dict[str, object]]:
    return [{"Name": "volume-id", "Values": volume_ids}]


def _tags(resource: dict[str, Any]) -> dict[str, str]:
    return {tag["Key"]: tag["Value"] for tag in resource.get("Tags", ())}


def main() -> None:
    region, command, *arguments = sys.argv[1:]
    ec2 = boto3.client("ec2", region_name=region, config=PATIENT)
    try:
        if command == "size":
            print(max((volume["Size"] for _, volume in of_nodes(ec2, *arguments)), default=0))
        else:
            print(json.dumps(apply(ec2, Wish(**json.loads(arguments[0])))))
    except NotModified as error:
        sys.exit(
            f"VolumeNotModified: {error}. HINT: EBS allows four modifications of a volume in 24 hours, each"
            " after the last is completed: see `aws ec2 describe-volumes-modifications`, and run this"
            " playbook again later. Meanwhile, playbooks/hosts.yml grows the other nodes' file systems."
        )
    except (ClientError, BotoCoreError) as error:
        sys.exit(f"VolumesUnreadable: {error}. HINT: check that your credentials allow ec2:Describe*.")


if __name__ == "__main__":
    main()
