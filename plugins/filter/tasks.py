"""Filters that compute the arguments and the conclusions of single tasks."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from ansible_collections.primacy.primacy.src.primacy_base.inventory import (
    file_entries,
    node_policies,
    preflight,
    preflight_cluster,
    preflight_network,
    results,
)


class FilterModule:
    """Ansible's entry point for these filters."""

    def filters(self) -> dict[str, Callable[..., Any]]:
        return {
            "aws_s3_entries": file_entries.aws_s3_entries,
            "private_entries": file_entries.private_entries,
            "inline_policies": node_policies.inline_policies,
            "with_expiry": node_policies.with_expiry,
            "policy_sizes": node_policies.policy_sizes,
            "policy_excess": node_policies.policy_excess,
            "longest_values": node_policies.longest_values,
            "cluster_problems": preflight_cluster.cluster_problems,
            "replay_problems": preflight_cluster.replay_problems,
            "network_problems": preflight_network.network_problems,
            "differing_instance_types": preflight.differing_instance_types,
            "replay_delays": preflight.replay_delays,
            "differing_packages": results.differing_packages,
            "kept_network_lines": results.kept_network_lines,
            "own_system_identifiers": results.own_system_identifiers,
            "primaries_with_clients": results.primaries_with_clients,
            "tables_by_subnet": results.tables_by_subnet,
            "zones_with_default_route": results.zones_with_default_route,
        }
