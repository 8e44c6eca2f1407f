---
argument_specs:
  main:
    short_description: pgpool-II
    options:
      pgpool_writer:
        type: str
        description:
          - >-
            Host name or IP address of the primary, such as an RDS writer endpoint. Required by `pgpool_rds.yml` and
            `pgpool_container.yml`; in a Primacy cluster it defaults to the writer's virtual IP.
          - &restart Restarts pgpool one host at a time, which ends its sessions.
      pgpool_readers:
        type: list
        elements: dict
        description:
          - >-
            Servers for the reads of `pgpool_split_roles`, each with `host` and an optional `weight` (default 1). If any role is split,
            each one adds a server connection to every session.
          - *restart
      pgpool_split_roles:
        type: list
        elements: str
        description:
          - >-
            Roles whose reads pgpool sends to a standby; `[all]` for every role. List only roles that never write, unless you accept
            that writes after a failed `SELECT` in the same transaction can commit.
          - *restart
      pgpool_writer_weight: {type: int, description: "The writer's share of the reads, relative to the readers' weights."}
      pgpool_server_ca: {type: path, description: "CA file for the database servers' certificates."}
      pgpool_poolers: {type: int, description: "Number of pgpool hosts for these addresses."}
      pgpool_max_pool:
        type: int
        description:
          - >-
            Number of user and database pairs for which each pgpool child caches a connection, if `pgpool_settings` turns
            `connection_cache` on. Raising it serves fewer clients at once.
          - *restart
      pgpool_num_init_children: {type: int, description: "Number of clients that each pgpool serves at once. Others wait."}
      pgpool_waiting_clients:
        type: int
        description: ["Maximum waiting clients per host. Further clients get no response.", *restart]
      pgpool_writer_patterns:
        type: list
        elements: str
        description:
          - Statements that match one of these regular expressions always go to the primary. Add the names of views that write.
          - *restart
      pgpool_cached_for_s:
        type: int
        description:
          - >-
            Seconds for which pgpool answers a repeated read from its query cache. Use it only if the application tolerates data that
            stale. 0: no cache.
          - *restart
      pgpool_never_cached:
        type: list
        elements: str
        description: ["Tables that are excluded from the query cache. Regular expressions are allowed.", *restart]
      pgpool_settings:
        type: dict
        description: ["Additional pgpool settings, by name. Settings that the role depends on are rejected.", *restart]
      pgpool_image_dir: {type: path, description: "Directory in which `pgpool_container.yml` writes the build context."}
