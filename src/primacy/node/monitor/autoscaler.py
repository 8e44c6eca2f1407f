"""Observes, decides and acts, every few seconds.

Every node measures its load. The primary saves its decision before it calls EC2, and repeats a call until
EC2 shows its effect, so the next primary completes whatever this one began. A replica drains itself.
In a standby cluster, the standby leader does the primary's part.
"""

from __future__ import annotations

import functools
import time
from collections.abc import Callable, Iterator, Mapping
from dataclasses import asdict, replace
from typing import TYPE_CHECKING

from botocore.exceptions import ClientError

from failover_agent.adapters.aws import client as aws
from failover_agent.core.replication import lsn
from primacy.node.items import Attributes
from primacy.node.monitor import pair
from primacy.node.monitor.context import Monitor
from primacy.node.monitor.pair import Json
from primacy.node.monitor.replicas import item
from primacy.node.monitor.replicas.decision import decide
from primacy.node.monitor.replicas.meter import Meter
from primacy.node.monitor.replicas.model import Load, Node, Plan, Seen
from primacy_base.common.cluster_status import ClusterStatus, MemberStatus, job_of
from primacy_base.common.records import from_json

if TYPE_CHECKING:
    from mypy_boto3_ec2.type_defs import FilterTypeDef

EVERY_S = 5.0
MEAN_OVER_S = 60.0
SAVE_EVERY_S = 30.0  # even if only the load has changed
HOLD_AFTER_COPY_S = 3600.0  # a playbook waits for a clone, however long that takes
EC2_TIMEOUT_S = 10.0
# While this file exists, failover-replica-drain.path keeps the node drained. Only root may order the agent.
DRAIN = "drain-replica"


def start(monitor: Monitor) -> None:
    if monitor.config.replicas:
        Autoscaler(monitor).start()
    else:
        monitor.route("/replicas", lambda _: {})


class Autoscaler:
    def __init__(self, monitor: Monitor) -> None:
        config = monitor.config
        self._monitor, self._policy = monitor, config.autoscaling
        self._instances = {member.name: member.instance_id for member in config.members if member.replica}
        samples = max(1, int(min(MEAN_OVER_S, self._policy.scale_out_after_s) / EVERY_S))
        self._meter = Meter(functools.partial(monitor.connect, "failover-monitor replicas"), samples)
        self._ec2 = functools.cache(lambda: monitor.aws_client("ec2", config.ec2_endpoint_url, EC2_TIMEOUT_S))
        self._load: tuple[float, Load | None] = (0.0, None)
        self._item: Attributes | None = None
        self._refusals: dict[str, str] = {}

    def start(self) -> None:
        monitor = self._monitor
        monitor.route("/replicas", lambda _: item.describe(self._item, self._policy, time.time()))
        monitor.route("/replicas/load", self._own_load)
        monitor.every("replica-load", EVERY_S, self._measure)
        monitor.every("replicas", EVERY_S, self.run_once)

    def _measure(self) -> None:
        self._load = (time.monotonic(), self._meter.measure(self._monitor.serves_readers()))

    def _own_load(self, _query: Mapping[str, str]) -> Json | None:
        at, load = self._load
        return asdict(load) if load and time.monotonic() - at < 3 * EVERY_S else None

    def run_once(self) -> None:
        """Raises StoreUnreachable and botocore's errors."""
        me, status = self._monitor.config.node, self._monitor.status()
        self._item = item.ITEM.read(self._monitor.store())
        if status is None:
            return
        members = {member["name"]: member for member in status["members"]}
        if me in self._instances:
            self._follow_drain(members[me].get("drained", False))
        elif status["holder"] == me == pair.head(status):
            self._lead(status, members)

    def _follow_drain(self, is_drained: bool) -> None:
        config = self._monitor.config
        mine, file = item.plan(self._item).replicas.get(config.node), config.state_dir / DRAIN
        if mine is None or mine.state not in ("draining", "stopping"):
            file.unlink(missing_ok=True)
        elif not is_drained:
            file.write_text("")

    def _lead(self, status: ClusterStatus, members: Mapping[str, MemberStatus]) -> None:
        before, nodes, lease = item.plan(self._item), tuple(self._nodes(members)), status["lease"]
        assert lease is not None, "this node holds it"
        has_clients = status.get("clients", True) or pair.is_standby_cluster(status)
        position = lsn.parse(lease["lsn"]), lease["timeline"]
        seen = Seen(time.time(), nodes, item.orders(self._item), *position, has_clients)
        plan = decide(before, seen, self._policy)
        starts = _named(plan, nodes, "starting", "stopped")
        stops = _named(plan, nodes, "stopping", "running")
        is_news = replace(plan, at=before.at, load=before.load) != before
        if is_news or stops or not 0 <= seen.now - before.at < SAVE_EVERY_S:
            values = {"plan": item.as_text(plan)}
            if seen.is_held and any(job_of(m) in ("clone", "rewind") for m in members.values()):
                values["held_until"] = str(max(seen.orders.held_until, seen.now + HOLD_AFTER_COPY_S))
            if not (saved := item.change(self._monitor.store(), self._item, **values)):
                return
            self._item = saved
            self._log(before, plan)
        self._refusals = {}
        for name in starts:
            self._request(lambda ids: self._ec2().start_instances(InstanceIds=ids), name)
        for name in stops:
            self._request(lambda ids: self._ec2().stop_instances(InstanceIds=ids), name)

    def _request(self, call: Callable[[list[str]], object], name: str) -> None:
        """Ask for one instance, because EC2 acts on all of a request's instances or on none."""
        try:
            call([self._instances[name]])
        except ClientError as error:
            if aws.code_of(error) not in ("IncorrectInstanceState", "RequestLimitExceeded"):
                self._refusals[name] = aws.why(error, about=self._instances[name])

    def _nodes(self, members: Mapping[str, MemberStatus]) -> Iterator[Node]:
        monitor, states = self._monitor, self._instance_states()
        for member in monitor.config.members:
            if member.name == monitor.config.node:
                continue
            reported = members.get(member.name)
            answers = reported is not None and reported["state"] != "silent"
            load = monitor.ask(member.name, "/replicas/load") if answers else None
            yield Node(
                member.name,
                member.az,
                member.replica,
                answers=answers,
                streams=reported is not None and _streams_without_delay(reported),
                drained=reported is not None and reported.get("drained", False),
                load=from_json(Load, load) if load else None,
                instance=states.get(member.instance_id, ""),
                refusal=self._refusals.get(member.name, ""),
            )

    def _instance_states(self) -> dict[str, str]:
        # A filter, because one instance that no longer exists would fail a request by IDs.
        by_id: list[FilterTypeDef] = [{"Name": "instance-id", "Values": list(self._instances.values())}]
        reservations = self._ec2().describe_instances(Filters=by_id)["Reservations"]
        return {one["InstanceId"]: one["State"]["Name"] for r in reservations for one in r["Instances"]}

    def _log(self, before: Plan, plan: Plan) -> None:
        journal = self._monitor.journal
        if plan.wanted != before.wanted:
            journal.event("replicas-wanted", count=plan.wanted, why=plan.why)
        for name, one in plan.replicas.items():
            if name not in before.replicas or before.replicas[name].state != one.state:
                journal.event(f"replica-{one.state}", node=name, why=one.why)


def _streams_without_delay(member: MemberStatus) -> bool:
    return member["state"] == "streaming" and not member.get("replay_delay_min")


def _named(plan: Plan, nodes: tuple[Node, ...], state: str, instance: str) -> list[str]:
    """Return the replicas in this state whose instance is still in that one."""
    replicas = (node for node in nodes if node.is_replica and node.instance == instance)
    return [node.name for node in replicas if plan.replicas[node.name].state == state]
