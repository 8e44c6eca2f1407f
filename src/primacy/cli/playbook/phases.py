"""The phases of the playbooks that have too many plays for a line each."""

from __future__ import annotations

from collections.abc import Mapping

_IN_AWS = "Set up the network and the instances"
# By the play that begins it. A phase lasts until the next one, and is left out if that play does nothing.
_PROVISION = {
    "Validate the inventory": "Check the inventory",
    "Run the preflight checks": _IN_AWS,
    "Check the account, and who owns the resources": _IN_AWS,
    "Generate the secrets": _IN_AWS,
    "Create the network, the instances and the lease table": _IN_AWS,
}
_BUILD = {
    **_PROVISION,
    "Set up the NAT instances": "Set up the NAT instances",
    "Configure the operating system on all other hosts": "Configure the operating system",
    "Set up PostgreSQL on the database nodes": "Set up PostgreSQL",
    "Install and configure the agents": "Set up the agents",
    "Run the step on the standbys, one at a time": "Restart the agents, one at a time",
    "Verify that every node runs the installed release, and set up the monitors": "Set up the monitors",
    "Set up Pacemaker, if primacy_ha_stack asks for it": "Set up Pacemaker",
    "Set up the poolers": "Set up or remove the poolers",
    "Set up the application hosts": "Set up the application hosts",
    "Wait for the cluster to form": "Wait for the cluster to form",
    "Create the declared roles, databases and extensions on the primary": "Set up roles and databases",
    "Verify WAL archiving": "Verify WAL archiving",
    "Verify that a client can write through the virtual IP": "Verify that a client can write",
    "Verify from a node that a client can write, in a cluster without an application host": (
        "Verify that a client can write"
    ),
    "Verify the data volumes": "Verify the volumes, and set up alarms and load balancers",
    "Prepare the Prometheus host, or stop Prometheus": "Set up Prometheus",
    "Attach the partner": "Attach the partner",
}
_SETTINGS = {
    "Validate the inventory": "Check the inventory",
    "Test the settings": "Test the settings",
    "Write and verify the settings": "Write and verify the settings",
}
_ROLES = {
    "Validate the inventory": "Check the inventory",
    "Create the declared roles, databases and extensions on the primary": "Set up roles and databases",
}
PHASES: Mapping[str, Mapping[str, str]] = {
    "site": _BUILD,
    "provision": _PROVISION,
    "apply_settings": _SETTINGS,
    "apply_roles": _ROLES,
    "internal/plan": _BUILD,
    "internal/plan_settings": _SETTINGS,
    "internal/plan_roles": _ROLES,
    "internal/describe": {},
    "internal/move_preview": {},
    "internal/extract": {
        "Validate the inventory": "Check the inventory",
        "Launch a temporary instance": "Launch a temporary instance",
        "Install PostgreSQL on the temporary instance": "Install PostgreSQL on it",
    },
    "restore": {
        **_BUILD,
        "Plan the restore": "Plan the restore",
        "Set up PostgreSQL on the database nodes": "Set up PostgreSQL, and restore the data",
    },
}


def begun_by(play: str, playbook: str) -> str:
    """Return the phase that a play begins, or "". In other playbooks, each play is a phase."""
    return PHASES[playbook].get(play, "") if playbook in PHASES else play
