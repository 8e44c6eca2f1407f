"""The rules of who takes a lease that nobody has, or whose holder is missed and sealed off.

The lease is not mine here, and nothing here can write.
"""

from __future__ import annotations

from failover_agent.core.facts import node as f
from failover_agent.core.facts import peers as o
from failover_agent.core.failover import claiming as c
from failover_agent.core.failover import pacemaker as m
from failover_agent.core.failover import pausing as u
from failover_agent.core.rules import details as p
from failover_agent.core.rules.rule import Rule

TAKEOVER = (
    Rule(
        "claiming",
        when=(f.i_am_claiming,),
        because="I sent a claim and do not know yet whether it was accepted",
    ),
    # Above whatever takes a lease, follows somebody, or starts: it is to be off.
    Rule(
        "kept-stopped",
        when=(m.it_has_me_stopped,),
        then=p.stop,
        because="Pacemaker wants no PostgreSQL on this node",
        do="`crm_mon -1` shows whether the node is in standby, or the resource `postgresql` disabled.",
    ),
    Rule(
        "bootstrap",
        when=(f.there_is_no_lease_item, f.i_may_bootstrap, o.everybody_has_no_data, o.i_am_first_by_name),
        then=p.claim,
        because="a new cluster: there is a bootstrap token, no lease, and no data on any member; I am the"
        " first by name and begin",
    ),
    Rule(
        "bootstrap-wait",
        when=(f.there_is_no_lease_item, f.i_may_bootstrap, lambda s: not o.somebody_has_data(s)),
        because="a new cluster begins when every member has said that it is empty; the first by name makes"
        " the database",
        detail=p.who_is_missing,
        do="Start the node that it waits for.",
    ),
    Rule(
        "adopt",
        when=(f.there_is_no_lease_item, f.i_may_adopt, o.everybody_has_no_data),
        then=p.claim,
        because="a person gave this node's data to a new cluster, there is no lease, and no other member"
        " has data",
    ),
    Rule(
        "adopt-wait",
        when=(f.there_is_no_lease_item, f.i_may_adopt),
        because="this node's data is adopted when every other member has said that it is empty",
        detail=lambda s: "waiting for " + ", ".join(o.missing_for_bootstrap(s)),
        do="Start the node that it waits for.",
    ),
    Rule(
        "adopt-refused",
        when=(f.there_is_no_lease_item, f.the_token_names_other_data),
        because="ALARM: the data to adopt is not the data in this data directory; nothing is touched",
        detail=p.both_systems,
        do="Attach the right volume, or name the right host and directory in `postgresql_adopt_host`"
        " and `postgresql_adopt_data_dir`, then run `site.yml`.",
    ),
    Rule(
        "lease-missing",
        when=(f.there_is_no_lease_item,),
        because="ALARM: DynamoDB has no lease for this cluster; nothing is touched",
        do="See `failoverctl explain LeaseMissing`.",
    ),
    Rule(
        "outdated",
        when=(f.the_lease_is_too_new,),
        because="ALARM: a newer agent wrote the lease; I neither claim nor write it: upgrade the agent of"
        " this node",
        detail=lambda s: getattr(s.lease, "why", ""),
        do="Run `upgrade_agent.yml`.",
    ),
    Rule(
        "cut-off",
        when=(f.my_read_has_no_answer, o.nobody_answers),
        because="neither DynamoDB nor any other node answers, so the network of this node is broken",
        detail=lambda s: getattr(s.lease, "why", ""),
        do="See `failoverctl explain NetworkUnreachable`.",
    ),
    Rule(
        "store-silent",
        when=(f.the_store_is_silent,),
        because="DynamoDB does not answer; that does not mean that the lease is free",
        detail=lambda s: getattr(s.lease, "why", ""),
        do="See `failoverctl explain StoreUnreachable`.",
    ),
    Rule(
        "promised",
        when=(f.the_lease_is_free_for_me, f.i_am_bound_by_a_promise),
        because="the lease was not renewed, and I promised its holder not to take it for one ttl",
        detail=p.whom_i_promised,
        do="Nothing: the promise ends by itself, or the holder renews the lease.",
    ),
    Rule(
        "bootstrap-again",
        when=(
            f.initdb_is_not_done,
            f.i_may_bootstrap,
            f.the_lease_is_free_for_me,
            o.everybody_has_no_data,
            o.i_am_first_by_name,
            u.a_pause_lets_me_claim,
        ),
        then=p.claim,
        because="the node that began the new cluster is gone, and no member has data; I am the first by"
        " name and begin anew",
    ),
    Rule(
        "claim",
        when=(
            c.the_lease_may_be_taken,
            f.i_am_a_standby,
            u.a_pause_lets_me_claim,
            m.i_may_claim_as_far_as_it_goes,
            c.i_am_the_choice,
        ),
        then=p.claim,
        because="the lease is free, or enough standbys are sealed against its old holder, and nobody has"
        " more WAL than I have: I claim it",
    ),
    # Above `campaign`: a person's word is for where seals cannot be had.
    Rule(
        "claim-with-loss",
        when=(
            f.the_lease_is_free_for_me,
            f.i_am_a_standby,
            m.i_may_claim_as_far_as_it_goes,
            o.a_person_accepted_the_loss,
        ),
        then=p.claim,
        because="the lease is free, and a person accepted what is lost if I take it",
    ),
    # Above `campaign`: nobody is sealed off for who may not claim.
    Rule(
        "paused",
        when=(c.the_lease_may_be_taken, f.i_am_a_standby, u.a_pause_keeps_me_from_claiming),
        because="the lease could be taken, but failover is paused: only its last holder takes it by itself;"
        " `failoverctl resume` lets others, `failoverctl failover` orders one to",
        detail=u.since,
        do="`failoverctl resume` lets any node take over; `failoverctl failover --to NODE"
        " --accept-loss` orders one to.",
    ),
    # Above `campaign`, too: a seal would cost the old primary, which may live, a standby.
    Rule(
        "not-promoted",
        when=(c.the_lease_may_be_taken, f.i_am_a_standby, m.it_has_not_promoted_me),
        because="the lease could be taken, and Pacemaker has not promoted this node",
        detail=p.why_not_promoted,
        do="`crm_mon -1A` shows what Pacemaker waits for: quorum, a fence, or a node that may be promoted."
        " If a node to be fenced is off for certain: `failoverctl confirm-fenced NODE`.",
    ),
    # Above everything that follows a primary: while it is missed there is none to follow.
    Rule(
        "campaign",
        when=(c.the_lease_may_be_taken, f.i_am_a_standby, c.seals_are_missing),
        then=p.gather,
        because="the primary does not answer; before anybody takes over, enough standbys of the sync set"
        " must take no more WAL from it",
        detail=p.who_is_not_sealed,
        do="If it lasts: start the nodes that it names; any of them will do. Or bring the old primary"
        " back: it has every commit. Both are gone for good: `failoverctl failover --to NODE"
        " --accept-loss` says what would be lost, and asks.",
    ),
    Rule(
        "not-me",
        when=(c.the_lease_may_be_taken, f.i_am_a_standby),
        because="the lease could be taken, and I am not the one to claim it",
        detail=p.why_not_me,
        do="It lists each node with its reason. If nobody takes over: start every node that is off;"
        " the old primary takes its own lease again, and nothing is lost. If the missing nodes are"
        " gone for good: `failoverctl failover --to NODE --accept-loss` says what would be lost, and"
        " asks.",
    ),
)
