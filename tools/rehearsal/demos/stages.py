"""Into which stages the building of a cluster falls, found by the roles that the playbook runs. Pure."""

from __future__ import annotations

from collections.abc import Collection

# What a role is for, in the words of somebody who has never seen it: several roles may be one stage.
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
# Where no role is at work, the play's name tells.
OF_PLAY = {"Wait until the agents have made a cluster": "replication"}
OF_PLAYBOOK = tuple(dict.fromkeys([*OF_ROLE.values(), *OF_PLAY.values()]))


def stage_of(heading: str) -> str | None:
    """The stage of what Ansible prints in the brackets of `TASK [role : name]` or `PLAY [name]`.

    None where it tells nothing: of roles that only serve others, of new ones, of tasks without a role.
    """
    role, in_a_role, _ = heading.partition(" : ")
    return OF_ROLE.get(role) if in_a_role else OF_PLAY.get(heading)


def begun_by(heading: str, begun: Collection[str]) -> str | None:
    """The stage that begins with this heading, None where the present one goes on.

    A role that comes again, such as for more hosts, does not lead back.
    """
    stage = stage_of(heading)
    return None if stage in begun else stage


def words(stage: str, nodes: int, zones: int) -> str:
    """What a person reads of a stage while a cluster is built."""
    return {
        "image": "loading Debian and PostgreSQL, only this once",
        "region": "starting a small EC2 region on this machine",
        "check": "checking the settings, making passwords",
        "machines": f"building {counted(nodes, 'database host')} in {counted(zones, 'zone')}",
        "hosts": "setting up what every host needs",
        "postgresql": "installing PostgreSQL",
        "agent": "installing the agents that watch over it",
        "client": "setting up a host for applications",
        "replication": "waiting until every standby has the data" if nodes > 1 else "waiting for PostgreSQL",
    }[stage]


def counted(number: int, noun: str) -> str:
    return f"{number} {noun}" + ("" if number == 1 else "s")
