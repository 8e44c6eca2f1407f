"""Divide a cluster's build into stages, by the roles that the playbook runs."""

from __future__ import annotations

from collections.abc import Collection

# Several roles may share a stage.
OF_ROLE = {
    "preflight": "check",
    "cluster_secrets": "check",
    "provision": "machines",
    "host_base": "hosts",
    "nat_instance": "hosts",
    "postgresql": "postgresql",
    "failover_agent": "agent",
    "app_host": "client",
}
OF_PLAYBOOK = (*dict.fromkeys(OF_ROLE.values()), "replication")


class Tracker:
    """Follows the headings that Ansible prints in the brackets of `TASK [role : name]` and `PLAY [name]`."""

    _previous = ""  # the last role of OF_ROLE that ran

    def begun_by(self, heading: str, begun: Collection[str]) -> str | None:
        """Return the stage that starts with this heading, if any. No stage starts twice."""
        role, in_a_role, _ = heading.partition(" : ")
        if not in_a_role or role not in OF_ROLE:
            return None
        # The application host is set up last. After it, the agent's role only waits for the cluster.
        waits = (self._previous, role) == ("app_host", "failover_agent")
        stage, self._previous = "replication" if waits else OF_ROLE[role], role
        return None if stage in begun else stage


def words(stage: str, nodes: int, zones: int) -> str:
    """Return the progress message for a stage."""
    return {
        "image": "downloading Debian and PostgreSQL (once)",
        "region": "starting a simulated EC2 region",
        "check": "checking settings, generating passwords",
        "machines": f"launching {counted(nodes, 'database host')} in {counted(zones, 'zone')}",
        "hosts": "configuring the operating system",
        "postgresql": "installing PostgreSQL",
        "agent": "installing the failover agents",
        "client": "setting up the application host",
        "replication": "waiting for the standbys to stream" if nodes > 1 else "waiting for PostgreSQL",
    }[stage]


def counted(number: int, noun: str) -> str:
    return f"{number} {noun}" + ("" if number == 1 else "s")
