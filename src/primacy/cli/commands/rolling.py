"""The commands that change a running cluster one host at a time: restart, update, resize and their kin."""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence
from dataclasses import replace
from functools import partial

import click

from primacy.cli.cluster import inventory_files, operations, stopped
from primacy.cli.cluster.connection import Cluster, Host
from primacy.cli.cluster.description import describe
from primacy.cli.console.errors import reported
from primacy.cli.shared import procedure
from primacy.cli.shared.completion import NodeName
from primacy.cli.shared.procedure import (
    Procedure,
    accepted,
    accepted_losses,
    in_turn,
    loss_options,
    outage_option,
)

AGAIN = "Remove the cause, and run `primacy resize` again."
OTHER_GROUPS = ("nat", "pool", "quorum", "mon", "app")


@procedure.command("restart")
@click.argument("node", type=NodeName(), required=False)
@click.option(
    "--pending", is_flag=True, help="Write the inventory's settings, and restart only where that is due."
)
@outage_option
@loss_options
def restart(
    cluster: Cluster,
    _extra: Sequence[str],
    *,
    node: str | None,
    pending: bool,
    accept_outage: bool,
    **losses: bool,
) -> Procedure:
    """Restart PostgreSQL on NODE, or on every node in turn.

    A standby is drained first, and the primary switches over. An only node restarts in place.

    --pending is for a setting that needs a restart. It also restarts services that run replaced code, and
    creates declared extensions. To lower max_connections or its kin, it restarts the primary in place.
    """
    everyone = [host.name for host in (*cluster.nodes, *cluster.replicas)]  # the playbook starts replicas
    nodes = [cluster.node(node).name] if node else everyone
    variables = accepted("update_without_standby", accept_outage) | accepted_losses(**losses)
    where = f"{', '.join(nodes)} of {cluster.name}"
    if not pending:
        effect = in_turn(cluster, f"This restarts PostgreSQL on {where}", nodes)
        return Procedure("restart", effect, variables | ({"restart_nodes": nodes} if node else {}))

    others = [name for name in everyone if name not in nodes]
    variables |= {"update_packages": "none", "update_reboot": False}
    variables["update_skip_hosts"] = [*OTHER_GROUPS, *others]
    action = f"This writes the inventory's settings to {where}, and restarts where that is due"
    return Procedure("update", in_turn(cluster, action, nodes), variables, follows_an_edit=node is None)


@procedure.command("update")
@click.option(
    "--packages",
    type=click.Choice(["all", "security", "none"]),
    help="The updates to install. Default: update_packages.",
)
@click.option("--no-reboot", is_flag=True, help="Leave out the reboots that are due.")
@click.option(
    "--skip", multiple=True, metavar="HOST", help="Also leave this host or group alone. Repeatable."
)
@outage_option
@loss_options
def update(
    cluster: Cluster,
    _extra: Sequence[str],
    *,
    packages: str | None,
    no_reboot: bool,
    skip: Sequence[str],
    accept_outage: bool,
    **losses: bool,
) -> Procedure:
    """Install package updates and PostgreSQL's minor versions, and reboot where that is due.

    It takes one host at a time, and stops at the first that is worse off. Repeat the command to continue.
    """
    variables = accepted("update_without_standby", accept_outage) | accepted_losses(**losses)
    if packages:
        variables["update_packages"] = packages
    if no_reboot:
        variables["update_reboot"] = False
    if skip:
        declared = inventory_files.variables(cluster.inventory, ["update_skip_hosts"]).get(
            "update_skip_hosts"
        )
        variables["update_skip_hosts"] = [*re.findall(r"[\w.-]+", str(declared or "")), *skip]
    names = [host.name for host in cluster.hosts if not {host.name, host.group} & {*skip}]
    effect = in_turn(
        cluster, f"This updates and restarts the hosts of {cluster.name} where that is due", names
    )
    return Procedure("update", effect, variables, warnings=stopped.left_out(cluster))


@procedure.command("resize")
@outage_option
@loss_options
def resize(cluster: Cluster, extra: Sequence[str], *, accept_outage: bool, **losses: bool) -> Procedure:
    """Give the instances the types in the inventory's primacy_instance_types.

    It stops and starts one instance at a time. After an interruption, repeat the command. It first starts
    the instance that it has stopped, and leaves out other stopped ones. Nodes on instance store are replaced.
    """
    described = describe(cluster.inventory, extra)
    changes = {}
    for name, role, present in described["instances"]:
        wanted = described["instance_types"].get(role, present)
        if wanted != present:
            changes[name] = f"{name} from {present} to {wanted}"

    effect = (
        f"The running instances of {cluster.name} have the types in primacy_instance_types already."
        " This only finishes an interrupted change."
    )
    if changes:
        effect = in_turn(cluster, f"In {cluster.name}, this changes {', '.join(changes.values())}", changes)
        effect += _egress_meanwhile(cluster, changes)
    variables = accepted("change_without_standby", accept_outage) | accepted_losses(**losses)
    resize = Procedure("change_instance_type", effect, variables, follows_an_edit=True)

    ours = [host.name for host in _left_stopped(cluster)]
    if ours:
        first = (
            f"It first starts {', '.join(ours)}, which an interrupted command has stopped, and stops it once"
            " more if its type still differs."
        )
        # The playbook's checks need that instance.
        resize = replace(
            resize, effect=f"{effect} {first}", preview=(), prepare=partial(_start_again, cluster)
        )
    resize = replace(resize, warnings=stopped.left_out(cluster, but=ours))
    if any(host.on_instance_store for host in cluster.hosts):
        return _replacing_nodes(cluster, extra, resize, **losses)
    return resize


def _replacing_nodes(cluster: Cluster, extra: Sequence[str], resize: Procedure, **losses: bool) -> Procedure:
    """Return a resize that first replaces the nodes, and leaves only the other hosts to the playbook."""
    from primacy.cli.hosts.replacement.resize import Resize  # imports boto3
    from primacy.cli.hosts.switchover import Consent

    replacing = Resize.of(cluster, extra, Consent(**losses))
    if not replacing.nodes:
        return resize

    def prepare() -> None:
        resize.prepare()
        replacing.perform()

    lost = replacing.check()
    effect = (
        f"{resize.effect} A stop would erase a node's instance store, so it replaces"
        f" {', '.join(replacing.nodes)}. Each copies all data, and applies the whole inventory."
    )
    return replace(resize, effect=effect, preview=(), prepare=prepare, warnings=(*resize.warnings, *lost))


def _left_stopped(cluster: Cluster) -> list[Host]:
    """Return the hosts whose tag proves that Primacy meant to start them again. None after `primacy stop`."""
    off = [host for host in cluster.hosts if host.needs_a_start and not host.is_avoided]
    if not off:
        return []

    from primacy.cli.hosts.restart import Restarter  # imports boto3
    from primacy.controller import aws

    with reported(), aws.failing_as("AwsCallFailed", AGAIN):
        restarter = Restarter(cluster)
        ours = [host for host in restarter.interrupted() if host in off]
        stop = restarter.power.recorded() if ours else None
    return [] if stop and not stop.is_resumed else ours


def _start_again(cluster: Cluster) -> None:
    """Look again under the lock, because another resize may be at work."""
    from primacy.cli.hosts.restart import Restarter
    from primacy.controller import aws

    with (
        operations.locked(cluster, "primacy resize", AGAIN),
        reported(),
        aws.failing_as("AwsCallFailed", AGAIN),
    ):
        # The way to a node may lead through a NAT instance.
        for host in sorted(_left_stopped(cluster), key=lambda host: host.group != "nat"):
            Restarter(cluster).finish(host)


def _egress_meanwhile(cluster: Cluster, resized: Collection[str]) -> str:
    running = [host.name for host in cluster.hosts if host.group == "nat" and not host.is_off]
    if not any(name in resized for name in running):
        return ""
    if len(running) == 1:
        return f" While {running[0]} is stopped, there is no egress: a failover cannot move the virtual IP."
    return " Outbound connections break, and another NAT instance carries the routes meanwhile."


@procedure.command("shrink")
@loss_options
def shrink(cluster: Cluster, extra: Sequence[str], **losses: bool) -> Procedure:
    """Remove the nodes beyond the inventory's primacy_node_count, and surplus read replicas.

    Their instances are terminated, and their data volumes kept. A primary switches over first.
    """
    surplus = describe(cluster.inventory, extra)["surplus"]
    effect = f"{cluster.name} has no surplus node. This only finishes an interrupted removal."
    if surplus:
        effect = f"This removes {', '.join(surplus)} from {cluster.name}. Only EBS data volumes are kept."
    # The playbook refuses to remove any others.
    variables = {"shrink_confirm": ",".join(surplus)} | accepted_losses(**losses)
    preview = ("--check", "--skip-tags=after_removal")
    return Procedure("shrink", effect, variables, preview=preview, follows_an_edit=True)


@procedure.command("upgrade-agent")
def upgrade_agent(cluster: Cluster, _extra: Sequence[str]) -> Procedure:
    """Upgrade only the agents to this release, without a failover."""
    effect = f"This restarts the agents of {cluster.name} with this release. PostgreSQL keeps running."
    return Procedure("upgrade_agent", effect, asks=False)


@procedure.command("change-stack")
def change_stack(cluster: Cluster, _extra: Sequence[str]) -> Procedure:
    """Move failover control between the agents and Pacemaker, as primacy_ha_stack says."""
    effect = f"This changes the stack of {cluster.name}. PostgreSQL keeps running, but without failover."
    return Procedure("change_stack", effect, preview=(), follows_an_edit=True)
