"""Switch termination protection, and find the instances that keep a cluster from being torn down.

A tag marks the protection that `primacy_deletion_protection` has set; any other is never lifted.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

from primacy.controller import aws, program
from primacy.controller.read_cluster import prefix_of
from primacy_base.common.ownership import CLUSTER, tag_of

if TYPE_CHECKING:
    from mypy_boto3_ec2 import EC2Client

TAG = "primacy:deletion-protection"


def is_on(ec2: EC2Client, instance_id: str) -> bool:
    found = ec2.describe_instance_attribute(InstanceId=instance_id, Attribute="disableApiTermination")
    return bool(found["DisableApiTermination"].get("Value"))


def switch(ec2: EC2Client, instance_id: str, *, on: bool) -> None:
    """The tag is true whenever our protection is on, also after a crash between the two calls."""
    if on:
        ec2.create_tags(Resources=[instance_id], Tags=[{"Key": TAG, "Value": "true"}])
    ec2.modify_instance_attribute(InstanceId=instance_id, DisableApiTermination={"Value": on})
    if not on:
        ec2.create_tags(Resources=[instance_id], Tags=[{"Key": TAG, "Value": "false"}])


def lift(ec2: EC2Client, instance_ids: Sequence[str]) -> None:
    """Lift our protection of instances whose termination the user has confirmed."""
    for one in aws.instances(ec2, InstanceIds=instance_ids):
        if tag_of(one, TAG) == "true":
            switch(ec2, one["InstanceId"], on=False)


def teardown_problems(ec2: EC2Client, cluster: str, prefix: str) -> Iterator[str]:
    members = aws.instances(ec2, Filters=[aws.where(f"tag:{CLUSTER}", cluster), aws.NOT_TERMINATED])
    protected = [one for one in members if is_on(ec2, one["InstanceId"])]
    if protected:
        names = ", ".join(sorted(f"{tag_of(one, 'Name')} ({one['InstanceId']})" for one in protected))
        yield (
            f"DeletionProtected: termination protection is on for {names}. HINT: `primacy apply` with"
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


@aws.failing_as("ClusterUnreadable", "check that your credentials allow ec2:Describe*.")
def main(region: str, cluster: str, iam_prefix: str) -> dict[str, object]:
    return {"problems": list(teardown_problems(aws.client("ec2", region), cluster, iam_prefix))}


if __name__ == "__main__":
    program.run(main)
