"""The ways into the VPC for SSH: the Instance Connect Endpoint, and the NAT instances as jump hosts.

A host's variable primacy_tunnel goes in front of its ProxyCommand, and passes them to cli/cluster/tunnel.py.
"""

from __future__ import annotations

import shlex
import sys
from collections.abc import Mapping, Sequence
from ipaddress import IPv4Network
from pathlib import Path
from typing import Any

from . import Refused, defaults

Item = Mapping[str, Any]
PROGRAM = Path(__file__).resolve().parents[2] / "primacy/cli/cluster/tunnel.py"
OPEN_TUNNEL = "ec2-instance-connect open-tunnel"
JUMP_SETTINGS = (
    "ansible_user",
    "ansible_ssh_private_key_file",
    "primacy_secrets_dir",
    "primacy_ssh_jump_args",
)


def check(values: Item) -> None:
    """Raise Refused if primacy_ssh_cidrs could open no way in."""
    networks = values.get("primacy_ssh_cidrs") or ()
    for network in networks:
        try:
            IPv4Network(str(network), strict=False)
        except ValueError:
            hint = "write your public IPv4 address or network, such as 203.0.113.7/32."
            raise Refused("SshAccessRefused", f"primacy_ssh_cidrs has '{network}'.", hint) from None

    egress = defaults.setting(values, "primacy_egress")
    if networks and egress != "nat-instances":
        message = f"primacy_ssh_cidrs opens the NAT instances, but primacy_egress is {egress}."
        raise Refused("SshAccessRefused", message, "remove it, and use a VPN or a bastion host of your own.")


def jump_options(instances: Sequence[Item], settings: Mapping[str, str]) -> list[str]:
    """Return the program's options for the running NAT instances among these. `settings`: JUMP_SETTINGS."""
    options = []
    for one in instances:
        is_running_nat = one["tags"].get("primacy:role") == "nat" and one["state"]["name"] == "running"
        if is_running_nat and one.get("public_ip_address"):
            options += ["--jump", one["instance_id"], one["public_ip_address"]]
    if not options:
        return []

    arguments = shlex.split(settings["primacy_ssh_jump_args"])  # first, because an option's first value wins
    if user := settings["ansible_user"]:
        arguments += ["-l", user]
    if key := settings["ansible_ssh_private_key_file"]:
        arguments += ["-i", key]
    arguments += ["-o", f'UserKnownHostsFile="{settings["primacy_secrets_dir"]}/ssh/known_hosts"']
    return [*options, *(f"--ssh={word}" for word in arguments)]


def tunnel(endpoint: Item | None, jumps: Sequence[str], avoided: Sequence[str]) -> str:
    """Return primacy_tunnel, quoted for its place inside -o ProxyCommand="…"."""
    words = [sys.executable, "-IS", str(PROGRAM), *jumps]
    if endpoint:
        words += ["--endpoint", endpoint["id"], endpoint["dns_name"]]
    if jumps and (not endpoint or endpoint["az"] in avoided):
        words.append("--jump-at-once")

    for_ssh = shlex.join(words).replace("%", "%%")
    escaped = for_ssh.replace("\\", "\\\\").replace('"', '\\"')
    return f"{escaped} --address %h --port %p --"


def with_tunnel(ssh_arguments: str, prefix: str) -> str:
    """Add primacy_tunnel to the ProxyCommand that releases wrote without it."""
    released = f'ProxyCommand="aws {OPEN_TUNNEL}'
    if not prefix:
        return ssh_arguments
    return ssh_arguments.replace(released, f'ProxyCommand="{prefix} aws {OPEN_TUNNEL}')
