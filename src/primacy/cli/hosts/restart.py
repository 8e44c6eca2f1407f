"""Stops and starts one instance of a serving cluster, for other hardware or new user data."""

from __future__ import annotations

import contextlib
from collections.abc import Collection, Iterator, Sequence
from functools import partial
from typing import TYPE_CHECKING

from failover_agent.core.lease.turns import partition_key
from primacy.cli.cluster.connection import Cluster, Host
from primacy.cli.cluster.safeguards import Safeguard
from primacy.cli.cluster.stopped import start_command
from primacy.cli.console.errors import Failure, Unreachable
from primacy.cli.console.text import progress
from primacy.cli.hosts import egress, node, switchover
from primacy.controller import aws, read_cluster, restart_mark, retire_lease, stop_instance
from primacy.controller.power import Power
from primacy_base.common.ownership import Owner
from primacy_base.common.switchover_loss import SwitchoverLoss
from primacy_base.common.wait import call_with_retry
from primacy_base.inventory.features import is_true

if TYPE_CHECKING:
    from mypy_boto3_ec2.type_defs import InstanceTypeDef

BOOT_S = 600.0
POLL_S = 3.0
SEE_STATUS = "See `primacy status`, and run this again."


def _is_node(host: Host) -> bool:
    return host.group == "db" and not host.is_replica


class Restarter:
    """The caller holds the playbook lock. Every method raises Failure, or botocore's errors."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._client = aws.clients(aws.session(cluster.region))
        self._ec2 = self._client("ec2")
        self.power = Power(self._client, Owner(cluster.name, cluster.region), cluster.store_table)
        self._stopped: set[Host] = set()  # by this process, even if the tag is missing or not visible yet
        self._moved_tables: dict[Host, list[str]] = {}
        self._sync_size = 0  # before the last drain

    def interrupted(self) -> list[Host]:
        ids = {
            instance_id for instance_id, one in self._instances().items() if restart_mark.is_interrupted(one)
        }
        return [host for host in self._cluster.hosts if host.instance_id in ids or host in self._stopped]

    def left_stopped(self) -> Iterator[Safeguard]:
        for host in self.interrupted():
            state = f"stopped. Start it with `{start_command(host, self._cluster.region)}`."
            yield Safeguard(f"the instance {host.name}", state, partial(self._bring_back, host))

    def in_order(self, hosts: Sequence[Host]) -> list[Host]:
        """Put the primary last, when a standby can be asked for the switchover."""
        holder = self._holder()
        return sorted(hosts, key=lambda host: (host.name == holder, host.name))

    def foresee(self, hosts: Collection[Host], consent: switchover.Consent) -> SwitchoverLoss:
        """Return what the stop of these hosts would lose, which is nothing unless one is switched over."""
        primary = next(filter(self._switches_over, hosts), None)
        if primary is None:
            return SwitchoverLoss()
        return switchover.foresee(self._cluster, self._standby(primary), consent)

    def stop(self, host: Host, answering: Collection[str], consent: switchover.Consent) -> list[str]:
        """Stop an instance. A primary is switched over first, and a standby is drained.

        A NAT instance's routes move to one that is `answering`, until `await_return`. Returns the logical
        slots that were lost.
        """
        lost = []
        instance = self._instances()[host.instance_id]
        if instance["State"]["Name"] == "running":
            stop_instance.check(instance)  # before the switchover
            if self._switches_over(host):
                lost = self._switch_over(host, consent)
            self._stopped.add(host)  # from here on, a failure must undo the drain or the routes
            if _is_node(host) and len(self._cluster.nodes) > 1:
                self._take_out(host)
            if host.group == "nat":
                self._moved_tables[host] = egress.move_away(self._cluster, self._ec2, host.name, answering)
            progress(f"Stopping {host.name}")
            stop_instance.stop(self._ec2, [instance])
            restart_mark.write(self._ec2, instance)
        self.power.switch([host.instance_id], on=False)
        return lost

    def start(self, host: Host) -> None:
        progress(f"Starting {host.name}")
        self.power.switch([host.instance_id], on=True)
        self._stopped.discard(host)
        self._ec2.delete_tags(Resources=[host.instance_id], Tags=[{"Key": restart_mark.TAG}])

    def finish(self, host: Host) -> None:
        """Start a host whose restart was interrupted, and wait for its return."""
        self.start(host)
        self._cluster.reload()
        self.await_return(host)

    def await_return(self, host: Host) -> None:
        """Wait until the host has booted, and a node serves or streams. A NAT instance gets its routes."""
        booted = partial(self._cluster.run, host, ["systemctl", "is-system-running", "--wait"], BOOT_S)
        call_with_retry(booted, lambda error: isinstance(error, Unreachable), BOOT_S, POLL_S)
        if host.group == "nat":
            egress.move_back(self._cluster, self._ec2, host.name, self._moved_tables.pop(host, []))
        if _is_node(host):
            node.put_back(self._cluster, host.name, self._sync_size)

    def _take_out(self, standby: Host) -> None:
        has_balancer = is_true(self._cluster.setting("primacy_reader_balancer"))
        with contextlib.suppress(Unreachable):  # it accepts none of our keys, so its shutdown drains it
            self._sync_size = node.take_out(self._cluster, standby.name, has_balancer=has_balancer)

    def _bring_back(self, host: Host) -> None:
        """A boot ends a drain, but a node whose stop was refused has none."""
        is_running = self._instances()[host.instance_id]["State"]["Name"] == "running"
        self.start(host)
        if host.group == "nat":
            self.await_return(host)
        elif _is_node(host) and is_running:
            with contextlib.suppress(Unreachable):
                node.start(self._cluster, host.name)

    def _switches_over(self, host: Host) -> bool:
        return len(self._cluster.nodes) > 1 and self._holder() == host.name

    def _standby(self, primary: Host) -> Host:
        """Return the node that runs the commands, because the primary may accept none of our keys."""
        standbys = [one for one in self._cluster.nodes if one.name != primary.name]
        answers = self._cluster.on_each(standbys, lambda one: self._cluster.run(one, ["true"]))
        standby = next((one for one, answer in answers if not isinstance(answer, Failure)), None)
        if standby is None:
            raise Failure(
                "RestartFailed", f"no standby answers, so {primary.name} stays the primary", SEE_STATUS
            )
        return standby

    def _switch_over(self, primary: Host, consent: switchover.Consent) -> list[str]:
        standby = self._standby(primary)
        lost = switchover.perform(self._cluster, standby, primary.name, f"restart of {primary.name}", consent)
        node.await_healthy(self._cluster, standby, primary.name)
        if self._holder() == primary.name:
            raise Failure("RestartFailed", f"{primary.name} is the primary again", SEE_STATUS)
        return lost

    def _holder(self) -> str:
        """Read the lease, which needs no login."""
        cluster = self._cluster
        partition = partition_key(cluster.name, cluster.nodes[0].generation)
        return str(retire_lease.read(self._client("dynamodb"), cluster.store_table, partition)["holder"])

    def _instances(self) -> dict[str, InstanceTypeDef]:
        return {one["InstanceId"]: one for one in read_cluster.instances(self._ec2, self._cluster.name)}
