"""Rules for claiming a lease that is free, or whose holder is suspected and sealed off.

At this point the node does not hold the lease and cannot write.
"""

from __future__ import annotations

from failover_agent.core.facts import node as node_facts
from failover_agent.core.facts import peers as peer_facts
from failover_agent.core.failover import claiming, pacemaker, pausing, revocation
from failover_agent.core.rules import details
from failover_agent.core.rules.regions import CLAIMING
from failover_agent.core.rules.rule import Rule

TAKEOVER = (
    Rule(
        "claiming",
        when=(node_facts.i_am_claiming,),
        because="a claim was sent and its outcome is not known yet",
    ),
    # Above every rule that claims, follows or starts: PostgreSQL must stay down.
    Rule(
        "kept-stopped",
        when=(pacemaker.pacemaker_stops_me,),
        then=details.stop,
        because="Pacemaker wants PostgreSQL stopped on this node",
        do="`crm_mon -1` shows whether the node is in standby, or the `postgresql` resource is disabled.",
    ),
    *CLAIMING,
    Rule(
        "bootstrap",
        when=(
            node_facts.there_is_no_lease_item,
            node_facts.i_may_bootstrap,
            peer_facts.all_members_are_empty,
            peer_facts.i_am_first_by_name,
        ),
        then=details.claim,
        because="creating a new cluster: there is a bootstrap token, no lease and no data on any node, and"
        " this node is first by name",
    ),
    Rule(
        "bootstrap-wait",
        when=(
            node_facts.there_is_no_lease_item,
            node_facts.i_may_bootstrap,
            lambda s: not peer_facts.any_node_has_data(s),
        ),
        because="the first node by name creates the cluster once every node has reported that it is empty",
        detail=details.who_is_missing,
        do="Start the listed nodes.",
    ),
    Rule(
        "adopt",
        when=(node_facts.there_is_no_lease_item, node_facts.i_may_adopt, peer_facts.all_members_are_empty),
        then=details.claim,
        because="adopting this node's data as requested: there is no lease, and no other node has data",
    ),
    Rule(
        "adopt-wait",
        when=(node_facts.there_is_no_lease_item, node_facts.i_may_adopt),
        because="this node's data is adopted once every other node has reported that it is empty",
        detail=lambda s: "waiting for " + ", ".join(peer_facts.missing_for_bootstrap(s)),
        do="Start the listed nodes.",
    ),
    Rule(
        "adopt-refused",
        when=(node_facts.there_is_no_lease_item, node_facts.the_token_names_other_data),
        because="ALARM: the data directory does not contain the data to adopt; taking no action",
        detail=details.both_systems,
        do="Attach the right volume, or correct `postgresql_adopt_host` and `postgresql_adopt_data_dir`,"
        " then run `primacy apply` on the controller.",
    ),
    Rule(
        "lease-missing",
        when=(node_facts.there_is_no_lease_item,),
        because="ALARM: DynamoDB has no lease for this cluster; taking no action",
        do="See `primacy explain LeaseMissing`.",
    ),
    Rule(
        "outdated",
        when=(node_facts.the_lease_is_too_new,),
        because="ALARM: a newer agent wrote the lease, so this one neither claims nor writes it: upgrade it",
        detail=lambda s: getattr(s.lease, "why", ""),
        do="Run `primacy upgrade-agent`.",
    ),
    Rule(
        "cut-off",
        when=(node_facts.my_read_has_no_answer, peer_facts.no_peer_answers),
        because="this node reaches neither DynamoDB nor any other node, so its network has probably failed",
        detail=lambda s: getattr(s.lease, "why", ""),
        do="See `primacy explain NetworkUnreachable`.",
    ),
    Rule(
        "store-silent",
        when=(node_facts.i_wait_for_the_store,),
        because="DynamoDB is unreachable; the lease may still be held",
        detail=lambda s: getattr(node_facts.store_silence(s), "why", ""),
        do="See `primacy explain StoreUnreachable`.",
    ),
    Rule(
        "promised",
        when=(node_facts.the_lease_is_free_for_me, node_facts.i_am_bound_by_a_promise),
        because="the lease has expired, but this node promised its holder not to claim it for one TTL",
        detail=details.whom_i_promised,
        do="Nothing: the promise expires, or the holder renews the lease.",
    ),
    Rule(
        "bootstrap-again",
        when=(
            node_facts.initdb_is_not_done,
            node_facts.i_may_bootstrap,
            node_facts.the_lease_is_free_for_me,
            peer_facts.all_members_are_empty,
            peer_facts.i_am_first_by_name,
            pausing.a_pause_lets_me_claim,
        ),
        then=details.claim,
        because="the node that began the new cluster is gone and no node has data: starting over here, on"
        " the first node by name",
    ),
    Rule(
        "claim",
        when=(
            claiming.the_lease_may_be_taken,
            node_facts.i_am_a_standby,
            pausing.a_pause_lets_me_claim,
            pacemaker.pacemaker_lets_me_claim,
            claiming.i_am_the_choice,
        ),
        then=details.claim,
        because="claiming the lease: it is free, or its holder has failed and can no longer commit, and no"
        " candidate has more WAL",
    ),
    # Above `campaign`: an operator accepts a loss precisely when seals cannot be obtained.
    Rule(
        "claim-with-loss",
        when=(
            node_facts.the_lease_is_free_for_me,
            node_facts.i_am_a_standby,
            pacemaker.pacemaker_lets_me_claim,
            peer_facts.an_operator_accepted_the_loss,
        ),
        then=details.claim,
        because="claiming the lease: it is free, and an operator accepted the data loss",
    ),
    # Above `campaign`: a node that may not claim must not seal any standby.
    Rule(
        "paused",
        when=(
            claiming.the_lease_may_be_taken,
            node_facts.i_am_a_standby,
            pausing.a_pause_keeps_me_from_claiming,
        ),
        because="the lease is available, but failover is paused, so only its last holder claims it; run"
        " `primacy resume` or `primacy failover` to let another node take over",
        detail=pausing.since,
        do="`primacy resume` lets any node take over; `primacy failover --to NODE --accept-loss`"
        " promotes a specific node.",
    ),
    # Also above `campaign`: a seal would cost the old primary, which may be alive, a standby.
    Rule(
        "not-promoted",
        when=(
            claiming.the_lease_may_be_taken,
            node_facts.i_am_a_standby,
            pacemaker.pacemaker_has_not_promoted_me,
        ),
        because="the lease is available, but Pacemaker has not promoted this node",
        detail=details.why_not_promoted,
        do="`crm_mon -1A` shows what Pacemaker is waiting for: quorum, fencing, or a promotable node. If you"
        " are certain that the node to be fenced is off, run `primacy confirm-fenced NODE`.",
    ),
    # Above every rule that follows a primary: there is none to follow while it is suspected.
    Rule(
        "campaign",
        when=(claiming.the_lease_may_be_taken, node_facts.i_am_a_standby, claiming.seals_are_missing),
        then=details.gather,
        because="the primary is unreachable; before a failover, enough standbys of the sync set must stop"
        " replicating from it",
        detail=details.who_is_not_sealed,
        do="If this persists, start any of the listed nodes, or the old primary, which has every commit. If"
        " all are lost permanently, `primacy failover --to NODE --accept-loss` shows what would be lost"
        " and asks for confirmation.",
    ),
    Rule(
        "not-me",
        when=(claiming.the_lease_may_be_taken, node_facts.i_am_a_standby),
        because="the lease is available, but this node is not the one to claim it",
        detail=details.why_not_me,
        do="The message gives the reason for each node. If none takes over, start every node that is down:"
        " the old primary reclaims its lease, and nothing is lost. If the missing nodes are lost"
        " permanently, `primacy failover --to NODE --accept-loss` shows what would be lost and asks for"
        " confirmation.",
    ),
    Rule(
        "revoke",
        when=(revocation.all_standbys_miss_the_primary,),
        then=details.revoke,
        because="the primary renews its lease, but its standbys have had no reports or no WAL from it for one"
        " TTL: revoking the lease, so that one of them takes over",
        do="Check the old primary's network: its MTU, packet loss, and the security groups.",
    ),
)
