"""The conditions of the alerts about a node's egress and its calls to AWS. Pure."""

from __future__ import annotations

from primacy.node.monitor.alerts.conditions import (
    Finding,
    Findings,
    Json,
    Seen,
    needs,
    on_this_node,
    problems_named,
)
from primacy_base.common.cluster_status import ClusterStatus


@needs("cluster")
def nat_instance_dead(_seen: Seen, cluster: ClusterStatus, _: float) -> Findings:
    dead, egress = problems_named(cluster, "NatInstanceDead"), cluster["way_out"]
    if not dead and egress["kind"] == "nat-instances" and not egress["zones"]:
        return None  # the agent has just started, and has not asked EC2 yet
    return [Finding("", f"{p['object']} is {p['value']}", p["object"].split()[-1]) for p in dead]


@needs("agent")
def no_egress(seen: Seen, agent: Json, _: float) -> Findings:
    state = agent["primacy_way_out_open"]
    return None if state < 0 else on_this_node(seen, not state, "connections out of the VPC fail")


@needs("agent")
def ec2_unreachable(seen: Seen, agent: Json, _: float) -> Findings:
    # A standby reads the tables so rarely that its problem lapses in between.
    status = seen.status
    if (
        status
        and status.get("holder") == seen.me
        and (missing := problems_named(status, "RouteTableMissing"))
    ):
        return [Finding(seen.me, f"{missing[0]['object']}: {missing[0]['value']}")]
    return on_this_node(seen, not agent["primacy_reaches_ec2"], "the agent's calls to the EC2 API fail")


@needs("status")
def dynamodb_unreachable(seen: Seen, status: ClusterStatus, _: float) -> Findings:
    causes = ("CredentialsMissing", "StoreUnreachable", "RenewedThroughPeer", "CarriedByPromises")
    found = [problem for cause in causes for problem in problems_named(status, cause)]
    return [Finding(seen.me, f"{p['object']}: {p['value']}") for p in found[:1]]
