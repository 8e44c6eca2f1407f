"""Proves by tags that a cluster is a copy, before `primacy clone` builds on it or deletes it.

A volume gets the tag only at its launch. So adding primacy_copy_of to a cluster's inventory proves nothing.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from primacy.controller import aws, read_cluster
from primacy.controller.aws import where
from primacy_base.common.errors import Failure
from primacy_base.common.ownership import CLUSTER, ROLE, tag_of
from primacy_base.inventory.copies import TAG

if TYPE_CHECKING:
    from mypy_boto3_ec2 import EC2Client
    from mypy_boto3_ec2.type_defs import InstanceTypeDef

NODE_ROLES = ["db", "db_next", "db_retired"]
STATES = ["creating", "available", "in-use"]


def data_volumes(ec2: EC2Client, cluster: str, source: str) -> list[str]:
    """Return the cluster's data volumes. Raises Failure unless they and its nodes are copies of `source`."""
    nodes = [one for one in read_cluster.instances(ec2, cluster) if tag_of(one, ROLE) in NODE_ROLES]
    filters = (where(f"tag:{CLUSTER}", cluster), where(f"tag:{ROLE}", *NODE_ROLES), where("status", *STATES))
    volumes = aws.volumes(ec2, *filters)

    # Each of them needs the tag. An attached data volume that lacks the cluster's tags proves nothing.
    sources = dict.fromkeys(_attached(nodes, ends_with_instance=False), "")
    for volume in volumes:
        sources[volume["VolumeId"]] = tag_of(volume, TAG)
    for node in nodes:
        sources[node["InstanceId"]] = tag_of(node, TAG)

    unproven = sorted(resource for resource, its_source in sources.items() if its_source != source)
    if unproven:
        what = f"{', '.join(unproven)} of the cluster {cluster} lack the tag {TAG}={source}"
        raise Failure("NotACopy", what, "Nothing was changed. Choose another name, or the copy's own source.")

    root_volumes = _attached(nodes, ends_with_instance=True)
    return sorted(volume["VolumeId"] for volume in volumes if volume["VolumeId"] not in root_volumes)


def _attached(nodes: Sequence[InstanceTypeDef], *, ends_with_instance: bool) -> set[str]:
    volume_ids = set()
    for node in nodes:
        for mapping in node["BlockDeviceMappings"]:
            if mapping["Ebs"]["DeleteOnTermination"] == ends_with_instance:
                volume_ids.add(mapping["Ebs"]["VolumeId"])
    return volume_ids
