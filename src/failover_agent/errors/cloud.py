"""Errors about AWS: rights and reach, the lease in its store, routes and virtual IPs, fences."""

from __future__ import annotations

from failover_agent.errors.base import AgentError

# Rights and reach.


class RightMissing(AgentError):
    """AWS knows this node's role and denies it the action that the message names."""

    remedy = "Run `provision.yml`: it gives the nodes their rights back. Look for a Deny in the account."


class CredentialsMissing(AgentError):
    """There are no credentials to sign with, or AWS does not know them."""

    remedy = "Check the machine's instance profile, its role, and this host's clock (`timedatectl`)."


class ApiThrottled(AgentError):
    """AWS asks for fewer calls. The same call works later."""

    remedy = "Find out who else calls so often in this account."


class ApiRefused(AgentError):
    """AWS answered with an error that Primacy does not know."""

    remedy = "Read AWS's own words in the message, and look at AWS's status page."


class Ec2Unreachable(AgentError):
    """The EC2 API does not answer, so the virtual IP cannot be moved. The lease does not need EC2."""

    remedy = (
        "Is the zone's NAT instance running? `provision.yml` repairs it. Urgent: lead the virtual IP's route"
        " in every private table to the primary's interface yourself; the agent checks every 3 s and agrees."
        " Clients whose connection string names all nodes need no route."
    )


class NatInstanceDead(AgentError):
    """A NAT instance does not forward. The zones behind it have no way out, or use another's."""

    remedy = "Start the NAT instance, or run `site.yml`."


class NoEgress(Ec2Unreachable):
    """No node gets out of the VPC, so nobody can repair a route. The primary goes on."""

    remedy = "Start the NAT instances, then run `site.yml`. If they run, EC2's API is away: wait."


# The store, and the lease in it. `core/lease/promises.py` lists which of them are answers: the others count as
# silence, in which the primary may go on by promises.


class StoreUnreachable(AgentError):
    """DynamoDB does not answer. That does not mean that the lease is free, so no standby takes over."""

    remedy = (
        "AWS reports an outage: wait, and keep every node up. Otherwise run `provision.yml`: it puts the"
        " gateway endpoint and the nodes' rights back. Never start PostgreSQL by hand: there would be two"
        " histories when DynamoDB comes back."
    )


class NetworkUnreachable(StoreUnreachable):
    """Neither DynamoDB nor any other node answers, so this node's own network is broken."""

    remedy = (
        "The other nodes are off: start them. Otherwise check this host's interface and security group, and"
        " its subnet's network ACL and route table. An ACL tagged `primacy:acl = fence` means that the node"
        " was fenced: see `failoverctl explain NodeFenced`. The node comes back by itself, as a standby."
    )


class CarriedByPromises(StoreUnreachable):
    """DynamoDB is away, and the primary goes on because every node that may take over promised not to."""

    remedy = (
        "Keep every node up, restart no host and do not switch over: no failover happens until DynamoDB"
        " answers again."
    )


class RenewedThroughPeer(StoreUnreachable):
    """This node does not reach DynamoDB. Another node renews the lease for it."""

    remedy = "Repair this node's way out: gateway endpoint, NAT instance, rights. Clients notice nothing."


class StoreTableMissing(AgentError):
    """DynamoDB answers and has no such table. The primary stops when its lease ends; nobody begins anew."""

    remedy = "Somebody deleted the table. Do as `failoverctl explain LeaseMissing` says."


class StoreSchemaWrong(AgentError):
    """The table that the setting `store` names belongs to another program. Nothing was written to it."""

    remedy = "Set `primacy_store_table` to a table of Primacy's own, then run `site.yml`."


class LeaseMoved(AgentError):
    """The item under this cluster's name is not this cluster's lease."""

    remedy = "Do as `failoverctl explain LeaseMissing` says."


class LeaseMissing(LeaseMoved):
    """This cluster has data and DynamoDB has no lease for it. The primary stops when its lease ends."""

    remedy = (
        "1. Stop every agent: `systemctl stop failover-agent`. 2. Restore the table from its point-in-time"
        " recovery, under the same name. 3. Start the agent of the last primary first, then the others."
        " Without a backup a person must write the item: with the data's system identifier, the highest"
        " timeline and WAL position of all nodes (`pg_controldata` shows them), no holder, and an epoch"
        " above any in the journals. Start the node with the most WAL first. Never put a bootstrap token on"
        " a node: an empty one would begin a second cluster."
    )


class LeaseTooNew(LeaseMoved):
    """A newer agent wrote the lease. This agent would read it wrongly, so it leaves the lease alone."""

    remedy = "Upgrade the agent of this node: run `upgrade_agent.yml`."


class LeaseUnreadable(LeaseMoved):
    """The lease item is damaged. It counts neither as a lease nor as a free one."""

    remedy = (
        "Somebody changed it by hand. Restore it from a backup, or write it anew: see"
        " `failoverctl explain LeaseMissing`."
    )


class ClusterNameTaken(LeaseMoved):
    """A machine that is not in the inventory holds the lease: two clusters have one name.

    Each cluster leaves the other's data alone.
    """

    remedy = (
        "Give one of the two another `primacy_cluster`. If a node's machine was replaced, run `site.yml`, so"
        " that every node knows the new one."
    )


class LeaseMovedOn(AgentError):
    """Another epoch has begun, so what this node was about to do no longer counts."""

    remedy = ""


# Routes and virtual IPs.


class SourceDestCheckOn(AgentError):
    """EC2 drops every packet for the virtual IP, because the address is not the interface's own."""

    remedy = "Switch off its source/destination check, as the hint says, or run `provision.yml`."


class RouteDidNotMove(AgentError):
    """AWS refused a change of a route, or accepted it and the table still leads elsewhere."""

    remedy = "See `failoverctl explain Ec2Unreachable`."


class RouteTableMissing(RouteDidNotMove):
    """A route table that the configuration names does not exist, or the configuration names none."""

    remedy = "Run `site.yml`: it finds the private route tables."


class VipRouteMissing(RouteDidNotMove):
    """A route table does not lead the virtual IP to a node, so clients in its subnets cannot connect."""

    remedy = (
        "The primary repairs it within seconds. If it stays, check the primary's rights and its journal:"
        " `journalctl -u failover-agent | grep routing`."
    )


class VipInsideVpc(RouteDidNotMove):
    """The virtual IP lies inside the VPC's own networks, where AWS lets nobody route it to an interface."""

    remedy = "Choose an address outside of the VPC in `primacy_endpoints`, then run `site.yml`."


class VipNotBound(AgentError):
    """The virtual IP could not be put on this node."""

    remedy = "Look at `ip address` and at the message: it has the kernel's own words."


class ClientsNotTold(AgentError):
    """A new primary cannot reset the connections that clients had to the lost one.

    Failover works all the same. These clients wait until their own timeouts end.
    """

    remedy = "Run `playbooks/upgrade_agent.yml`: it gives the agent's unit the capability `CAP_NET_RAW`."


# Fences.


class FenceRefused(AgentError):
    """EC2 refuses to stop or isolate a node's machine, or to undo that, and asking again changes nothing."""

    remedy = (
        "The hint names what is in the way: a missing right, stop protection, or a subnet that other machines"
        " share."
    )


class FencePending(AgentError):
    """This node has the lease and is not promoted yet, because EC2 does not show the old primary fenced.

    Clients are refused meanwhile: for as long as it takes with `when_unanswered: wait`, for at most
    `timeout_s` with `promote`.
    """

    remedy = (
        "Repair what the message names (a right, stop protection): the agent asks again within 10 s. EC2 is"
        " away: if you know that the old primary is off or reaches nobody, run"
        " `failoverctl confirm-fenced NODE` here. Nothing checks your word."
    )


class NodeFenced(AgentError):
    """A node was fenced and nobody has let it back yet."""

    remedy = (
        "Find out why the node was lost, then run `failoverctl unfence NODE` on any node. It returns as a"
        " standby."
    )
