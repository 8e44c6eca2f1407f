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
      failover_agent_cluster: {type: str, description: "The cluster's name, which is the partition key in the lease table."}
      failover_agent_node: {type: str, description: "This node's name."}
      failover_agent_mode: {type: str, description: "Replication mode: async, quorum or strict."}
      failover_agent_leave_after_s:
        type: float
        description: >-
          In `quorum` and `strict` mode, seconds after which an unreachable standby leaves the sync set; it rejoins automatically. Commits
          that need it block until it has left, which takes only as long as suspecting a primary unless this is above 10.
      failover_agent_stack: {type: str, description: "The HA stack that controls failover."}
      failover_agent_profile: {type: str, description: "fast, balanced or patient."}
      failover_agent_timings: {type: dict, description: "Overrides for individual timings of the profile, by name. See Profiles."}
      failover_agent_liveness:
        type: dict
        description: Overrides for the profile's `stuck_after_s` and `storage_hung_after_s`. See Profiles.
      failover_agent_ballast_bytes:
        type: int
        description: >-
          Size of the ballast, a file that the agent deletes when the data volume is full so that PostgreSQL can shut down cleanly. 0: no
          ballast.
      failover_agent_fencing: {type: dict, description: "Fencing of a failed primary: method, when_unanswered, timeout_s, undo."}
      failover_agent_fence_acl_id: {type: str, description: "The deny-all network ACL for the fencing method isolate."}
      failover_agent_lag_limit_bytes:
        type: int
        description: >-
          In `async` mode, a standby is not promoted automatically if it is more than this many bytes behind the last WAL position
          recorded in the lease.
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
      failover_agent_replay_delay_min: {type: int, description: "This node's replay delay, in minutes."}
      failover_agent_failsafe:
        type: bool
        description: Keep the primary running during a DynamoDB outage, as long as every candidate promises not to claim the lease.
      failover_agent_relay: {type: bool, description: "Relay AWS requests through other nodes when this node cannot reach AWS."}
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
      failover_agent_way_out:
        type: str
        choices: [nat-instances, nat-gateway, endpoints]
        description: Egress of the private subnets. Agents repair only routes to NAT instances.
      failover_agent_instance: {type: dict, description: "This node's instance: id, interface_id, az."}
      failover_agent_region: {type: str, description: "The region of the lease table and the VPC."}
      failover_agent_store_table: {type: str, description: "The DynamoDB table that holds the lease."}
      failover_agent_endpoint_urls: {type: dict, description: "API endpoints by service. Empty: the AWS defaults."}
      failover_agent_route_table_ids: {type: list, elements: str, description: "Route tables with routes for the virtual IPs."}
      failover_agent_endpoints: {type: list, elements: dict, description: "Endpoints with name, vip, port; leads_to, nodes."}
      failover_agent_members: {type: list, elements: dict, description: "All database nodes with name, address, az, instance_id."}
      failover_agent_secrets_dir: {type: path, description: "The secrets directory on the controller."}
      failover_agent_bootstrap_token:
        type: str
        no_log: true
        description: "The token that permits initializing a new cluster. Empty: remove it from the node."
      failover_agent_watchdog_s:
        type: int
        description: systemd restarts an agent that is unresponsive for this many seconds. It must be longer than a promotion (30 s).
      failover_agent_postgres_version: {type: int, description: "PostgreSQL's major version."}
      failover_agent_data_mount: {type: path, description: "Mount point of the data volume."}
      failover_agent_writable_paths:
        {type: list, elements: path, description: "Directories outside the data volume that contain tablespaces."}
      failover_agent_data_dir: {type: path, description: "PostgreSQL's data directory."}
      failover_agent_postgres_port: {type: int, description: "The port for client connections."}
      failover_agent_replication_port:
        type: int
        description: ["The port for replication connections.", "Only for a new cluster."]
      failover_agent_check_port: {type: int, description: "The port for unauthenticated health checks. 0: disabled."}
      failover_agent_peer_port: {type: int, description: ["The port for traffic between agents.", "Only for a new cluster."]}
