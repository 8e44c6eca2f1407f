---
argument_specs:
  main:
    short_description: Failover agent
    options:
      failover_agent_source: {type: path, description: "Path of this repository on the controller."}
      failover_agent_wheel_cache: {type: path, description: "Cache directory for built wheels on the controller."}
      failover_agent_pip_args:
        type: str
        description: ["Extra arguments for pip on the nodes. Empty: use their configured package index.", "Restarts nothing."]
      failover_agent_restart:
        type: bool
        description:
          - Let the role restart a running agent. `primacy apply` sets this to false and restarts the agents one at a time.
          - Restarts nothing.
      failover_agent_packages:
        type: list
        elements: str
        description:
          - Debian packages that the agent needs.
          - Restarts nothing.
      failover_agent_leave_after_s:
        type: float
        description: >-
          In `quorum` and `strict` mode, seconds after which an unreachable standby leaves the sync set; it rejoins automatically. Commits
          that need it block until it has left, which takes only as long as suspecting a primary unless this is above 10.
      failover_agent_timings: {type: dict, description: "Overrides for individual timings of the profile, by name. See Profiles."}
      failover_agent_liveness:
        type: dict
        description: Overrides for the profile's `stuck_after_s` and `storage_hung_after_s`. See Profiles.
      failover_agent_ballast_bytes:
        type: int
        description: >-
          Size of the ballast, a file that the agent deletes when the data volume is full so that PostgreSQL can shut down cleanly. 0: no
          ballast.
      failover_agent_lag_limit_bytes:
        type: int
        description: >-
          In `async` mode, a standby is not promoted automatically if it is more than this many bytes behind the last WAL position
          recorded in the lease. In every mode, a standby that lags by more serves no readers.
      failover_agent_max_staleness_s:
        type: int
        description: >-
          A standby or replica gets no new readers while it lacks WAL that the primary has had for more than this many seconds.
          0: no limit.
      failover_agent_priority:
        type: int
        description: Among otherwise equal candidates, the node with the highest priority is promoted. Set it per node.
      failover_agent_nofailover:
        type: bool
        description: Never promote this node. In `quorum` and `strict` mode, commits do not wait for it. Set it per node.
      failover_agent_archive_accepts_repeats:
        type: bool
        description: >-
          Set this if the archive command accepts a WAL segment that is already archived. A new primary then archives the segments that
          the old one missed; otherwise a failover can leave a WAL gap.
      failover_agent_copies_from:
        type: str
        choices: [quickest, backup, primary]
        description: >-
          Source of the full copy for a node that has no data or cannot be rewound. `backup`: the latest backup in S3, which spares the
          primary. `primary`: the primary. `quickest`: whichever is faster.
      failover_agent_watchdog_s:
        type: int
        description: systemd restarts an agent that is unresponsive for this many seconds. It must be longer than a promotion (30 s).
      failover_agent_replication_port:
        type: int
        description: ["The port for replication connections.", "Only for a new cluster."]
      failover_agent_peer_port: {type: int, description: ["The port for traffic between agents.", "Only for a new cluster."]}
