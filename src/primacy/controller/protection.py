"""Switch termination protection, and find the instances that keep a cluster from being torn down.

Usage: protection.py REGION CLUSTER IAM_PREFIX. Prints {"problems": [text…]}, and changes nothing.
A tag marks the protection that `primacy_deletion_protection` has set; any other is never lifted.
"""

from __future__ import annotations

import json
import sys
from collections.abc import Iterator, Sequence
from typing import Any

import boto3
from botocore.exceptions import BotoCoreError, ClientError

from primacy.controller.read_cluster import PATIENT, instances, prefix_of, tag

TAG = "primacy:deletion-protection"


def is_on(ec2: Any, instance_id: str) -> bool:
    found = ec2.describe_instance_attribute(InstanceId=instance_id, Attribute="disableApiTermination")
    return bool(found["DisableApiTermination"].get("Value"))


def switch(ec2: Any, instance_id: str, *, on: bool) -> None:
    """The tag is true whenever our protection is on, also after a crash between the two calls."""
    if on:
        ec2.create_tags(Resources=[instance_id], Tags=[{"Key": TAG, "Value": "true"}])
    ec2.modify_instance_attribute(InstanceId=instance_id, DisableApiTermination={"Value": on})
    if not on:
        ec2.create_tags(Resources=[instance_id], Tags=[{"Key": TAG, "Value": "false"}])


def lift(ec2: Any, instance_ids: Sequence[str]) -> None:
    """Lift our protection of instances whose termination the user has confirmed."""
    pages = ec2.get_paginator("describe_instances").paginate(InstanceIds=instance_ids)
    for one in pages.search("Reservations[].Instances[]"):
        if tag(one, TAG) == "true":
            switch(ec2, one["InstanceId"], on=False)


def teardown_problems(ec2: Any, cluster: str, prefix: str) -> Iterator[str]:
    members = instances(ec2, cluster)
    protected = [one for one in members if is_on(ec2, one["InstanceId"])]
    if protected:
        names = ", ".join(f"{tag(one, 'Name')} ({one['InstanceId']})" for one in protected)
        yield (
            f"DeletionProtected: termination protection is on for {names}. HINT: site.yml with"
            " primacy_deletion_protection: false lifts what that setting has set on the inventory's nodes."
            f" Otherwise: aws ec2 modify-instance-attribute --region {ec2.meta.region_name}"
            " --no-disable-api-termination --instance-id ID"
        )
    prefixes = {prefix_of(one, cluster) for one in members} - {""}
    if prefixes and prefix not in prefixes:
        yield (
            f"ChangeRefused: primacy_iam_prefix is '{prefix}' in the inventory, but the cluster has"
            f" '{min(prefixes)}'. HINT: use the cluster's value, or its IAM roles would be left behind."
        )


if __name__ == "__main__":
    region, *names = sys.argv[1:]
    try:
        problems = list(teardown_problems(boto3.client("ec2", region_name=region, config=PATIENT), *names))
    except (ClientError, BotoCoreError) as error:
        sys.exit(f"ClusterUnreadable: {error}. HINT: check that your credentials allow ec2:Describe*.")
    print(json.dumps({"problems": problems}))
