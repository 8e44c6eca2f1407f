"""Proves by tags that a cluster is a copy, before `primacy clone` builds on it or deletes it.

A volume gets the tag only at its launch. So adding primacy_copy_of to a cluster's inventory proves nothing.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from primacy.common.errors import Failure
from primacy.common.ownership import CLUSTER, tag_of
from primacy.controller import aws, read_cluster
from primacy.controller.aws import where
from primacy.inventory.copies import TAG

if TYPE_CHECKING:
    from mypy_boto3_ec2 import EC2Client

NODE_ROLES = ["db", "db_next", "db_retired"]
STATES = ["creating", "available", "in-use"]


def data_volumes(ec2: EC2Client, cluster: str, source: str) -> list[str]:
    """Return the cluster's data volumes. Raises Failure unless they and its nodes are copies of `source`."""
    nodes = [one for one in read_cluster.instances(ec2, cluster) if tag_of(one, "primacy:role") in NODE_ROLES]
    wanted = {f"tag:{CLUSTER}": [cluster], "tag:primacy:role": NODE_ROLES, "status": STATES}
    volumes = aws.volumes(ec2, *(where(name, *values) for name, values in wanted.items()))
    tagged = {one["VolumeId"]: tag_of(one, TAG) for one in volumes}
    disks = [disk["Ebs"] for node in nodes for disk in node["BlockDeviceMappings"]]
    proofs = dict.fromkeys((disk["VolumeId"] for disk in disks if not disk["DeleteOnTermination"]), "")
    proofs |= tagged | {node["InstanceId"]: tag_of(node, TAG) for node in nodes}
    if others := sorted(name for name, tag in proofs.items() if tag != source):
        what = f"{', '.join(others)} of the cluster {cluster} lack the tag {TAG}={source}"
        raise Failure("NotACopy", what, "Nothing was changed. Choose another name, or the copy's own source.")
    return sorted(tagged.keys() - {disk["VolumeId"] for disk in disks if disk["DeleteOnTermination"]})
