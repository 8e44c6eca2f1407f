"""The lab's hosts: systemd-nspawn containers whose disks can simulate a power loss."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from ec2_lab.hosts.cleanup import sweep
    from ec2_lab.hosts.machines import Hosts

__all__ = ["Hosts", "sweep"]


def __getattr__(name: str) -> object:
    # Imported lazily: `ec2-lab exec` needs only the cgroups and must start quickly.
    if name == "Hosts":
        from ec2_lab.hosts.machines import Hosts

        return Hosts
    if name == "sweep":
        from ec2_lab.hosts.cleanup import sweep

        return sweep
    raise AttributeError(name)
