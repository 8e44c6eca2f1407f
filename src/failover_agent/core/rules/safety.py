"""The rules above all others: what a node drops, shuts and stops that cannot prove its right.

Below them nothing runs that might write without a lease, and nothing touches a volume that hangs.
"""

from __future__ import annotations

from failover_agent.core.facts import node as f
from failover_agent.core.facts import peers as o
from failover_agent.core.failover import pausing as u
from failover_agent.core.rules import details as p
from failover_agent.core.rules.rule import Rule, do
from failover_agent.core.snapshot import (
    LeaveHungStorage,
    ResetState,
    StopPostgres,
)

SAFETY = (
    Rule(
        "woke",
        when=(f.slept_longer_than_the_lease,),
        then=do(ResetState()),
        because="this process stood still for longer than a lease lasts, so nothing that it knew counts any"
        " more",
        do="Find out why the host stood still.",
    ),
    Rule(
        "fence",
        when=(f.the_lease_is_not_mine, f.i_might_be_writing),
        then=do(*p.SHUT_OUT, StopPostgres()),
        because="PostgreSQL here may accept writes and I cannot prove that I hold the lease: I close the"
        " gate, remove the virtual IP and stop PostgreSQL",
        do="Nothing if another node takes over. If none does: `failoverctl explain StoreUnreachable`.",
    ),
    Rule(
        "tidy",
        when=(f.the_lease_is_not_mine, f.something_of_a_primary_is_left),
        then=do(*p.SHUT_OUT),
        because="I do not hold the lease, so I close the gate and remove the virtual IP that were left over",
    ),
    # Above `busy`: a job that hangs on the volume must not keep the lease for ever.
    Rule(
        "leave-hung-storage",
        when=(f.the_lease_is_mine, f.my_storage_hangs, o.a_successor_answers, u.failover_is_not_paused),
        then=do(LeaveHungStorage()),
        because="I close the gate, kill PostgreSQL as far as the kernel allows, and give the lease to a"
        " standby, because a volume does not answer",
        detail=p.which_volume,
        do="See `failoverctl explain storage-hung`.",
    ),
    # Above `busy`: the job that started it waits for minutes. It lacks WAL, so no replay is lost by it.
    Rule(
        "start-anew",
        when=(f.the_lease_is_not_mine, o.another_node_serves, o.i_wait_for_the_wrong_primary),
        then=do(StopPostgres()),
        because="PostgreSQL here waits for WAL from another node than the present primary; it is stopped,"
        " and starts for the right one",
    ),
    Rule(
        "busy",
        when=(f.a_job_runs,),
        because="a long job runs here",
        detail=lambda s: s.job,
        do="Wait. `failoverctl status` shows how far the job is.",
    ),
    Rule(
        "blind",
        when=(f.the_lease_is_not_mine, f.postgres_does_not_answer),
        because="PostgreSQL does not tell its state; the gate stays closed",
        do="Look at `journalctl -u primacy-postgresql` and at the disk.",
    ),
    Rule(
        "foreign-data",
        when=(f.the_lease_is_not_mine, f.my_data_is_foreign),
        then=p.stop_a_standby,
        because="the data directory belongs to another cluster than the lease; PostgreSQL does not run on"
        " it, and I leave it alone",
        do="See `failoverctl explain ForeignDataDirectory`.",
    ),
    Rule(
        "storage-hung",
        when=(f.the_lease_is_not_mine, f.my_storage_hangs),
        because="nothing here touches my storage, because it does not answer",
        detail=p.which_volume,
        do="Look at the volume's status check in EC2. See `failoverctl explain storage-hung`.",
    ),
)
