"""Delay the appearance of a new instance's volumes in Describe responses.

Simulated:
- [documented (it happens), assumed (until 2 s after it runs)] a new instance has no block devices in
  DescribeInstances, and its volumes are not shown as attached <github.com/hashicorp/packer/issues/9476; EC2
  API: eventual consistency>
"""

from __future__ import annotations

import time
from collections.abc import Iterable, Iterator
from contextlib import contextmanager

from ec2_lab.lifecycle import VirtualMachine


@contextmanager
def hidden(vms: Iterable[VirtualMachine], lag_s: float) -> Iterator[None]:
    """Hide the volumes of instances that booted less than `lag_s` ago. Call under the lock."""
    young = [vm.instance for vm in vms if lag_s and _is_young(vm, lag_s)]
    devices = [(instance, instance.block_device_mapping) for instance in young]
    volumes = [
        v
        for i in young
        for v in i.ec2_backend.volumes.values()
        if v.attachment and v.attachment.instance is i
    ]
    attachments = [(volume, volume.attachment) for volume in volumes]
    for instance, mapping in devices:
        instance.block_device_mapping = type(mapping)()
    for volume, _ in attachments:
        volume.attachment = None
    try:
        yield
    finally:
        for instance, mapping in devices:
            instance.block_device_mapping = mapping
        for volume, attachment in attachments:
            volume.attachment = attachment


def _is_young(vm: VirtualMachine, lag_s: float) -> bool:
    return vm.booted_at is None or time.monotonic() < vm.booted_at + lag_s
