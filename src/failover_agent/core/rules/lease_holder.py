"""The rules of the node whose lease it is: from the first initdb to serving, and what makes it give way.

Each names `the_lease_is_mine` itself: only such rules promote, start a primary or serve.
"""

from __future__ import annotations

from failover_agent.core.facts import node as f
from failover_agent.core.facts import peers as o
from failover_agent.core.failover import pacemaker as m
from failover_agent.core.failover import pausing as u
from failover_agent.core.rules import details as p
from failover_agent.core.rules.rule import Rule, do
from failover_agent.core.snapshot import (
    AwaitSyncSet,
    FenceFirst,
    Init,
    LeaveFullDisk,
    PublishIdentity,
    RecoverPrimary,
    Release,
    Serve,
    StartStandby,
    StepDown,
    StopPostgres,
    TakeOver,
)

LEASE_HOLDER = (
    Rule(
        "step-down",
        when=(f.the_lease_is_mine, m.it_takes_my_role),
        then=do(StepDown()),
        because="Pacemaker takes the primary's role from this node: I stop PostgreSQL and give the lease to"
        " whom it promotes",
    ),
    Rule(
        "rest-holding",
        when=(f.the_lease_is_mine, f.nothing_runs_here, f.i_rest_after_a_failure),
        because="the lease is mine and a job failed a moment ago; I try again shortly",
        do="Read the `event=trouble` before it in `journalctl -u failover-agent`.",
    ),
    Rule(
        "init",
        when=(f.the_lease_is_mine, f.i_may_bootstrap, f.initdb_is_not_done),
        then=do(Init()),
        because="I hold the first lease of a new cluster and nobody has data: I make the database",
    ),
    # Paused: kept, for whoever moves a data directory away puts it back; a release would be final.
    Rule(
        "data-awaited",
        when=(f.the_lease_is_mine, f.i_have_no_data, u.failover_is_paused),
        because="my data directory is gone and failover is paused, so I keep the lease: put the directory"
        " back, or `failoverctl resume` gives the lease to a node that has the data",
        do="Put the directory back, or run `failoverctl resume`.",
    ),
    Rule(
        "lost-data",
        when=(f.the_lease_is_mine, f.i_have_no_data),
        then=do(Release("", data_lost=True)),
        because="I hold the lease and my data directory is gone; I release the lease, because another node"
        " may have the data",
        do="Run `mountpoint /srv/postgresql` first: a volume that is not mounted is not lost. If it is"
        " mounted and empty, the node clones the next primary. If no node has data, restore a"
        " snapshot of a data volume onto one node; the system identifier must be the lease's.",
    ),
    Rule(
        "give-up",
        when=(
            f.the_lease_is_mine,
            f.nobody_is_served_here,
            f.starts_keep_failing,
            o.somebody_may_replace_me,
            u.failover_is_not_paused,
        ),
        then=do(*p.SHUT_OUT, StopPostgres(), Release("")),
        because="PostgreSQL fails to start or to be promoted here again and again; I release the lease for"
        " another node",
        do="Repair PostgreSQL on this node: `journalctl -u primacy-postgresql`.",
    ),
    Rule(
        "stuck",
        when=(
            f.the_lease_is_mine,
            f.i_was_primary_in_this_epoch,
            f.i_serve_or_did_when_last_seen,
            f.nothing_moves_here,
            o.an_idle_standby_answers,
            u.failover_is_not_paused,
        ),
        then=do(RecoverPrimary()),
        because="PostgreSQL runs, but no client commits and no new session gets in, while a standby is"
        " idle: I kill PostgreSQL and hand over",
        do="See `failoverctl explain no-progress`.",
    ),
    Rule(
        "recover-in-place",
        when=(f.the_lease_is_mine, f.i_am_stopped, f.i_was_primary_in_this_epoch, u.failover_is_paused),
        then=do(RecoverPrimary(in_place=True)),
        because="PostgreSQL is down and failover is paused: I start it again here, as often as it takes",
        do="Run `failoverctl resume` when the work on the cluster is done.",
    ),
    Rule(
        "recover",
        when=(f.the_lease_is_mine, f.i_am_stopped, f.i_was_primary_in_this_epoch),
        then=do(RecoverPrimary()),
        because="PostgreSQL, the primary, is down: I hand over to a standby that has every commit, or"
        " start it again here",
        do="Find out why it died: `journalctl -u primacy-postgresql`.",
    ),
    Rule(
        "start-to-promote",
        when=(f.the_lease_is_mine, f.i_am_stopped),
        then=do(StartStandby("")),
        because="the lease is mine and PostgreSQL is stopped; it starts as a standby and is promoted then",
    ),
    Rule(
        "fence-first",
        when=(f.the_lease_is_mine, f.i_am_a_standby, f.an_old_holder_is_not_fenced),
        then=lambda s: (FenceFirst(p.epoch(s)),),
        because="I claimed the lease of a node that did not give it away; that node is fenced before I am"
        " promoted",
        detail=p.who_is_not_fenced,
        do="If it lasts: `failoverctl explain FencePending`.",
    ),
    # PostgreSQL ends recovery only when all is replayed, and the round that tells it waits for that within
    # bounds: replay that takes longer would be broken off, and begin again, until this node gives up.
    Rule(
        "await-replay",
        when=(f.the_lease_is_mine, f.i_am_a_standby, f.much_is_not_replayed, f.my_replay_goes_on),
        then=p.take_nothing_more,
        because="the lease is mine and PostgreSQL still replays the WAL that it received; it is promoted"
        " then",
        detail=p.what_is_not_replayed,
        do="Wait: a promotion needs all of it, and would begin anew if interrupted. `SELECT"
        " pg_last_wal_replay_lsn()` shows the progress; if it stands still for 30 s, the node is"
        " promoted at once.",
    ),
    Rule(
        "promote",
        when=(f.the_lease_is_mine, f.i_am_a_standby),
        then=lambda s: (TakeOver(p.epoch(s)),),
        because="the lease is mine and PostgreSQL here is still a standby: I promote it",
    ),
    Rule(
        "publish",
        when=(f.the_lease_is_mine, f.i_am_primary, f.the_lease_does_not_name_my_line),
        then=do(PublishIdentity()),
        because="before anybody writes, the lease must name the system identifier and the timeline of this"
        " primary",
        do="If it lasts, DynamoDB does not accept the write: `failoverctl explain StoreUnreachable`.",
    ),
    Rule(
        "disk-full",
        when=(
            f.the_lease_is_mine,
            f.i_am_primary,
            f.my_disk_is_full,
            o.a_standby_has_room,
            f.i_do_not_rest,
            u.failover_is_not_paused,
        ),
        then=do(LeaveFullDisk()),
        because="my data volume is full and a standby has room: I hand over as in a switchover",
        do="Make room: `failoverctl explain disk-full`.",
    ),
    Rule(
        "switchover",
        when=(f.the_lease_is_mine, f.i_am_primary, f.a_switchover_was_ordered),
        then=p.switch_over,
        because="a person ordered a switchover",
    ),
    Rule(
        "await-sync-set",
        when=(f.the_lease_is_mine, f.i_am_primary, f.the_sync_set_is_awaited),
        then=lambda s: (AwaitSyncSet(p.epoch(s)),),
        because="I am primary, and the gate stays closed until enough standbys confirm every commit",
        detail=p.choose_sync_standbys,
        do="If it lasts, start the standbys that it names: `failoverctl explain SyncSetAwaited`.",
    ),
    # Nothing to win by giving up before the lease's end: others cannot know it sooner, and it may be a blip.
    Rule(
        "serve-cut-off",
        when=(f.the_lease_is_mine, f.i_am_primary, f.my_renewal_has_no_answer, o.nobody_answers),
        then=lambda s: (Serve(p.epoch(s)),),
        because="neither DynamoDB nor any other node answers, so the network of this node is broken; I am"
        " primary until the lease ends",
        do="See `failoverctl explain NetworkUnreachable`.",
    ),
    Rule(
        "serve",
        when=(f.the_lease_is_mine, f.i_am_primary),
        then=lambda s: (Serve(p.epoch(s)),),
        because="I am primary and the lease is mine",
    ),
    Rule(
        "hold-lease",
        when=(f.the_lease_is_mine,),
        because="the lease is mine; I wait for PostgreSQL to show its state",
    ),
)
