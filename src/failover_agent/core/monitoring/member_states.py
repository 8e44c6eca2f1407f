"""The states of a member that `failoverctl status` shows."""

# Values of a member's `state`. While a background job runs, its name can appear instead.
MEMBER_STATES = {
    "running": "The primary: it holds the lease and serves clients, unless another generation has them.",
    "streaming": "A standby that receives WAL from the primary.",
    "delayed": "A delayed standby that is replaying the WAL it already has before it streams more.",
    "not streaming": "A standby that is running but not receiving WAL.",
    "not serving": "A primary whose gate is closed: it is taking over, or has just lost the lease.",
    "stopped": "PostgreSQL is stopped.",
    "starting": "PostgreSQL is starting.",
    "absent": "There is no data directory.",
    "silent": "The node that you queried cannot reach this member's agent. See `why` in `--json`."
    " The runbook's section 'A node is silent' says what to do."
    " It is normal only for a read replica, which is powered off while it is not needed.",
    "no answer from PostgreSQL": "The agent cannot determine PostgreSQL's state. See `why` in `--json`.",
}
