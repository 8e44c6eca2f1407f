"""AWS errors: permissions, connectivity, the lease in DynamoDB, routes, virtual IPs and fencing."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from primacy_base.common.errors import AgentError

# Permissions and connectivity.


class RightMissing(AgentError):
    """This node's IAM role is not allowed to perform the action that the message names."""

    remedy = (
        "Run `primacy apply` on the controller to restore the IAM permissions. Also look for a Deny in the"
        " account."
    )


class CredentialsMissing(AgentError):
    """No AWS credentials are available, or AWS does not accept them."""

    remedy = (
        "Check that this host reaches the instance metadata service. Then check the instance profile, its"
        " role, and this host's clock (`timedatectl`). The agent fetches new credentials by itself."
    )


class ApiThrottled(AgentError):
    """AWS is throttling API calls. The same call will succeed later."""

    remedy = "Find out what else is calling the API so often in this account."


class ApiRefused(AgentError):
    """AWS returned an error that Primacy does not recognize."""

    remedy = "Read the AWS error in the message, and check the AWS status page."


class Ec2Unreachable(AgentError):
    """The EC2 API is unreachable, so the virtual IP cannot be moved. The lease does not depend on EC2."""

    remedy = (
        "Check that the zone's NAT instance is running; `primacy apply` repairs it. In an emergency, point"
        " the virtual IP's route in every private route table to the primary's interface yourself; the agent"
        " checks every 3 s and keeps it. Clients whose connection string lists all nodes need no route."
    )


class NatInstanceDead(AgentError):
    """A NAT instance is not forwarding. The zones behind it have no egress, or use another zone's."""

    remedy = "Start the NAT instance, or run `primacy apply` on the controller."


class NoWayOut(Ec2Unreachable):
    """No node has egress from the VPC, so no route can be repaired. The primary keeps running."""

    remedy = (
        "Start the NAT instances, then run `primacy apply` on the controller. If they are running, wait for"
        " the EC2 API."
    )


# DynamoDB and the lease. `core/lease/promises.py` lists which of these errors are responses. The others count
# as an outage, during which promises can keep the primary running.


class StoreUnreachable(AgentError):
    """DynamoDB is unreachable. The lease may still be held, so no standby takes over."""

    remedy = (
        "If AWS reports an outage, wait and keep every node up. Otherwise run `primacy apply` on the"
        " controller to restore the gateway endpoint and the IAM permissions. Never start PostgreSQL by"
        " hand: the cluster would have two diverging histories when DynamoDB returns."
    )


class NetworkUnreachable(StoreUnreachable):
    """Neither DynamoDB nor any other node is reachable, so this node's own network has probably failed."""

    remedy = (
        "If the other nodes are down, start them. Otherwise check this host's interface and security group,"
        " and its subnet's network ACL and route table. An ACL tagged `primacy:acl = fence` means that the"
        " node was fenced: see `primacy explain NodeFenced`. The node rejoins automatically as a"
        " standby."
    )


class CarriedByPromises(StoreUnreachable):
    """DynamoDB is unreachable. The primary keeps running, as every candidate promised not to take over."""

    remedy = (
        "Keep every node up; do not reboot or switch over. No failover is possible until DynamoDB is back."
    )


class RenewedThroughPeer(StoreUnreachable):
    """This node cannot reach DynamoDB. Another node relays its lease renewals."""

    remedy = "Check this node's gateway endpoint, NAT instance and IAM permissions. Clients are unaffected."


class StoreTableMissing(AgentError):
    """The DynamoDB table does not exist. The primary stops when its lease expires, and no node takes over."""

    remedy = (
        "Run `primacy apply` on the controller to create the table. Then see `primacy explain LeaseMissing`."
    )


class StoreSchemaWrong(AgentError):
    """The table named in the `store` setting belongs to another application. Nothing was written to it."""

    remedy = (
        "Set `primacy_store_table` to a table that only Primacy uses, then run `primacy apply` on the"
        " controller."
    )


class LeaseMoved(AgentError):
    """The lease moved during a playbook, or the DynamoDB item with its name is not this cluster's lease."""

    remedy = "If a playbook stopped, run it again. Otherwise see `primacy explain LeaseMissing`."


class LeaseMissing(LeaseMoved):
    """This cluster has data, but DynamoDB has no lease for it. The primary stops when its lease expires."""

    remedy = (
        "Start every node, and run `primacy recreate-lease --node NODE` on a `db` node. When a node serves,"
        " run `primacy resume`. Never delete the table, which has the leases of other clusters too."
        " Never put a bootstrap token on a node: an empty node would create a second cluster."
        " With primacy_move_in, this is expected until `primacy migrate start --physical`."
    )


class LeaseTooNew(LeaseMoved):
    """A newer agent wrote the lease. This agent could misread it, so it does not touch it."""

    remedy = "Run `primacy upgrade-agent` to upgrade the agent on this node."


class LeaseUnreadable(LeaseMoved):
    """The lease item is corrupt. It counts as neither held nor free."""

    remedy = (
        "It was edited by hand. Delete that one item, whose sort key is `lease`, with `aws dynamodb"
        " delete-item`. Then see `primacy explain LeaseMissing`."
    )


class ClusterNameTaken(LeaseMoved):
    """An instance that is not in the inventory holds the lease: two clusters share a name.

    Neither cluster touches the other's data.
    """

    remedy = (
        "If a node's instance was replaced, run `primacy apply` on the controller so that every node learns"
        " the new instance ID. Otherwise stop the later cluster's instances, and build it again under"
        " another `primacy_cluster`: a name cannot change. Do not use `primacy teardown`, which finds"
        " instances by the name that both have."
    )


class LeaseMovedOn(AgentError):
    """A new epoch has begun, so this node abandoned the action that it was about to take."""

    remedy = ""


# Routes and virtual IPs.


class SourceDestCheckOn(AgentError):
    """The interface's source/destination check is on, so EC2 drops all packets for the virtual IP."""

    remedy = "Disable the check with the command in the hint, or run `primacy apply` on the controller."


class RouteDidNotMove(AgentError):
    """AWS rejected a route change, or accepted it but the route still points elsewhere."""

    remedy = "See `primacy explain Ec2Unreachable`."


class WriterUnreachable(AgentError):
    """The new primary serves, but other nodes do not reach it at the writer's address."""

    remedy = (
        "Do not repeat the command. `primacy status` shows the routes, and `primacy doctor` checks the"
        " primary's access to EC2 and its source/destination check. Meanwhile clients can connect to"
        " the primary's own address."
    )
    answer: Mapping[str, Any] = {}  # the command's result


class RouteTableMissing(RouteDidNotMove):
    """A configured route table does not exist, or none is configured."""

    remedy = (
        "If it is in `primacy_shared_route_table_ids`, remove or replace it there. Then run `primacy apply`"
        " on the controller."
    )


class VipRouteMissing(RouteDidNotMove):
    """A route table has no route from the virtual IP to a node, so clients in its subnets cannot connect."""

    remedy = (
        "The primary repairs it within seconds. If the error persists, check the primary's IAM permissions"
        " and `journalctl -u failover-agent | grep routing`."
    )


class VipInsideVpc(RouteDidNotMove):
    """The virtual IP is inside a CIDR block of the VPC, where AWS cannot route it to an interface."""

    remedy = (
        "Choose an address outside the VPC in `primacy_endpoints`, then run `primacy apply` on the"
        " controller."
    )


class VipNotBound(AgentError):
    """The virtual IP could not be bound on this node."""

    remedy = "Check `ip address` and the kernel's error in the message."


class ClientsNotTold(AgentError):
    """This node cannot list, announce or reset clients' connections to a virtual IP.

    Failover still works, but these clients wait until their own timeouts expire.
    """

    remedy = "Run `primacy upgrade-agent`: it gives the agent's unit the capability `CAP_NET_RAW`."


# Fencing.


class FenceRefused(AgentError):
    """EC2 refuses to stop or isolate an instance, or to undo that. Retrying will not help."""

    remedy = "The hint names the cause: a missing IAM permission, stop protection, or a shared subnet."


class FencePending(AgentError):
    """This node holds the lease, but is not promoted until EC2 shows that the old primary is fenced.

    Clients are refused meanwhile: indefinitely with `on_timeout: wait`, and for at most `timeout_s` with
    `promote`.
    """

    remedy = (
        "Fix the cause in the message (an IAM permission, stop protection); the agent retries within 10 s."
        " If EC2 is unreachable and you are certain that the old primary is off or isolated, run"
        " `primacy confirm-fenced NODE` here. The agent does not verify this."
    )


class NodeFenced(AgentError):
    """A node was fenced and has not been unfenced yet."""

    remedy = "Find out why it failed, then run `primacy unfence NODE`. It rejoins as a standby."
