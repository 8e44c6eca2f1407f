---
# Inventory settings that belong to no single role. A second description item gives the effect of a change, where that does not follow
# from the role that reads the setting or from src/primacy_base/inventory/changes.py.
# docs/reference/settings.md is generated from this file; the entry point has no tasks.
argument_specs:
  inventory:
    short_description: Cluster
    options:
      primacy_cluster:
        type: str
        description: "The cluster's name, used in resource names, tags and the lease."
      primacy_region: {type: str, description: "The AWS region."}
      primacy_store_table: {type: str, description: "The DynamoDB table of the lease. The clusters of a region can share it."}
      primacy_azs:
        type: list
        elements: str
        description: "Availability Zones, in the order in which nodes are placed."
      primacy_avoid_azs:
        type: list
        elements: str
        description: "Zones of `primacy_azs` that are lost. They get no new host, and the playbooks skip the hosts that are there."
      primacy_ssh_cidrs:
        type: list
        elements: str
        description: "Public networks from which SSH may jump through the NAT instances, if the Instance Connect Endpoint fails."
      primacy_strict_inventory:
        type: bool
        description: >-
          Refuse input that would have no effect, such as an unknown name, an overridden setting or an unread file. With `false`, it is
          only a warning.
      primacy_ssh_jump_args: {type: str, description: "Further arguments of `ssh` for the connection to a jump host, such as a proxy."}
      primacy_vpc_cidr: {type: str, description: "The VPC's CIDR block."}
      primacy_private_cidrs:
        type: list
        elements: str
        description: "CIDR blocks of the private subnets, one per zone, in the order of `primacy_azs`."
      primacy_public_cidrs:
        type: list
        elements: str
        description: "CIDR blocks of the public subnets, one per zone, in the order of `primacy_azs`."
      primacy_vpc_id:
        type: str
        description:
          - ID of an existing VPC to build in. It is left as it is, even by a teardown. By default a VPC is created.
      primacy_private_subnet_ids:
        type: list
        elements: str
        description:
          - >-
            Existing private subnets of that VPC, one per zone, in the order of `primacy_azs`. By default subnets are created from
            `primacy_private_cidrs`.
      primacy_public_subnet_ids:
        type: list
        elements: str
        description: "Existing public subnets, in the same order. They are used only for NAT."
      primacy_shared_route_table_ids:
        type: list
        elements: str
        description:
          - Existing route tables of other subnets, such as your clients', that also need routes to the virtual IPs.
          - Restarts the agents one at a time; PostgreSQL keeps running.
      primacy_tags:
        type: dict
        default: none
        description:
          - Tags for every resource that the cluster creates, given in the creating call.
          - "`primacy apply` adds and changes them on existing resources, and removes none."
      primacy_iam_prefix:
        type: str
        default: the cluster's name
        description: The start of the names of the cluster's IAM roles, instance profiles and policies, which are unique in an account.
      primacy_iam_path: {type: str, default: "`/`", description: "The path of the cluster's IAM roles, instance profiles and policies."}
      primacy_iam_boundary: {type: str, default: empty, description: "The ARN of the permissions boundary of the cluster's IAM roles."}
      primacy_iam_policies:
        type: list
        elements: str
        default: none
        description: ARNs of further managed policies for every instance's role, for example that of Systems Manager.
      primacy_security_group_ids:
        type: list
        elements: str
        default: none
        description: Existing security groups that every instance gets in addition to the cluster's.
      primacy_image_id:
        type: str
        default: the newest of Debian's
        description: The ID of the AMI for new instances. It must be a Debian image.
      primacy_app_host: {type: bool, default: "`true`", description: "Whether to launch the application host `app1`."}
      primacy_deletion_protection:
        type: bool
        default: "`false`"
        description: Whether the database nodes have termination protection, and `primacy teardown` is refused.
      primacy_copy_of:
        type: str
        default: empty
        description: The source of a [copy](../how-to/staging.md). `primacy clone` sets it, and it becomes the tag `primacy:copy-of`.
      primacy_node_count:
        type: int
        description:
          - >-
            Number of database nodes, 1 to 16. To add a node, raise it and run `primacy apply`; to remove one, lower it and run
            `primacy shrink`.
          - Restarts the agents one at a time; PostgreSQL keeps running.
      primacy_replicas:
        type: dict
        description: >-
          [Read replicas](../how-to/read-scaling.md#replica-autoscaling) that the load starts and stops. `max`: how many are built. `min`:
          how many always run (0). The target per reader is `cpu_percent` (60), `sessions`, or both. `scale_out_after_s` (180) and
          `scale_in_after_s` (900): how long the load must be too high or low. `drain_timeout_s` (300): how long open sessions may go on.
      primacy_client_cidrs:
        type: list
        elements: str
        default: the VPC, and the partner's
        description: Networks that the nodes' security group and `pg_hba.conf` allow to connect to PostgreSQL.
      primacy_vip_writer:
        type: str
        description:
          - The virtual IP that always routes to the primary. It must be outside the VPC and every network connected to it.
          - Restarts the agents one at a time; PostgreSQL keeps running.
      primacy_vip_reader:
        type: str
        default: empty
        description:
          - >-
            The virtual IP that routes read-only clients to standbys. The same restrictions apply as for `primacy_vip_writer`. Empty: no
            reader endpoint.
          - Restarts the agents one at a time; PostgreSQL keeps running.
      primacy_vip_pool:
        type: str
        default: empty
        description:
          - "The virtual IP that routes to a node with a healthy connection pooler. Empty: no pool endpoint."
          - Restarts the agents one at a time; PostgreSQL keeps running.
      primacy_pool_port:
        type: int
        default: "`9999`"
        description: ["The port of the connection poolers.", "Restarts the agents one at a time; PostgreSQL keeps running."]
      primacy_endpoints:
        type: list
        elements: dict
        default: the virtual IPs above
        options:
          target: {type: str, choices: [primary, reader, pool], description: The nodes that the endpoint routes to.}
          leads_to: {type: str, choices: [primary, reader, pool], description: The older name of `target`.}
        description:
          - >-
            The full list of endpoints, as an alternative to the virtual IPs above. Each has `name`, `vip` and `port`, and optionally
            `target` (`primary`, `reader` or `pool`; formerly `leads_to`) and `nodes` (the allowed nodes, in order of preference).
          - Restarts the agents one at a time; PostgreSQL keeps running.
      primacy_ha_stack:
        type: str
        choices: [agents, pacemaker, pgpool]
        description:
          - "The stack that controls failover: `agents` or `pacemaker`. `pgpool` means `agents` with a pooler (`primacy_pooler`)."
      ha_stack:
        type: str
        choices: [agents, pacemaker, pgpool]
        default: as `primacy_ha_stack`
        description: The older name of `primacy_ha_stack`.
      primacy_pooler:
        type: str
        choices: [pgpool, pgbouncer, none]
        default: "`pgpool` where `primacy_ha_stack` is `pgpool`, else `none`"
        description:
          - >-
            The connection pooler: `pgpool` (which can send chosen roles' reads to a standby), `pgbouncer` or `none`. It runs on the hosts
            of the group `pool` if there is one, otherwise on the database nodes.
          - Stops the old pooler, which ends its sessions; PostgreSQL keeps running.
      primacy_pool_connections:
        type: int
        default: >-
          three quarters of (`postgresql_max_connections` - 20); a lower limit in `postgresql_settings` counts, unless
          `primacy_strict_inventory` is `false`
        description:
          - Maximum connections from all poolers together to one server. The rest is left for agents, operators and direct clients.
          - Restarts the poolers one at a time, which ends their sessions.
      primacy_mode:
        type: str
        choices: [async, quorum, strict]
        default: "`quorum`; a running cluster that is `strict` stays so"
        description: >-
          The replication mode. `async`: commits do not wait, and a failover can lose the last ones. `quorum`: commits wait for standbys,
          as far as any are available, so that a failover loses no acknowledged commit. `strict`: like `quorum`, but commits block rather
          than wait for fewer standbys.
      primacy_profile:
        type: str
        choices: [fast, balanced, patient]
        description: "The agent's timing profile: `fast`, `balanced` or `patient`."
      primacy_failsafe:
        type: bool
        description: Keep the primary running during a DynamoDB outage, as long as every candidate promises not to claim the lease.
      primacy_relay: {type: bool, description: "Let a node that cannot reach AWS relay its requests through other nodes."}
      primacy_check_port:
        type: int
        description: >-
          The port for unauthenticated health checks and metrics. Proxies use it to find the primary and the nodes that accept readers. 0:
          disabled.
      primacy_reader_balancer:
        type: bool
        default: "`false`"
        description:
          - Spread reading sessions over all standbys with an internal Network Load Balancer. Needs `primacy_check_port`.
          - Creates or deletes the balancer, and reissues the servers' certificates.
      primacy_writer_balancer:
        type: bool
        default: "`false`"
        description:
          - >-
            Reach the primary [from other networks](../how-to/connect.md#from-other-networks) through an internal Network Load Balancer.
            Needs `primacy_check_port`.
          - Creates or deletes the balancer, reissues the servers' certificates, and changes `host` in the applications' secrets.
      primacy_monitor_port:
        type: int
        default: "`8011`"
        description: ["The port of the monitors, with mTLS. 8011, or 8012 if that is the check port.", Restarts the monitors.]
      primacy_monitoring:
        type: raw
        default: "`[]`"
        description:
          - >-
            A list of `prometheus` (Prometheus and Alertmanager on the instance `mon1`, and exporters on every host) and `cloudwatch`
            (metrics, alarms, a dashboard and logs).
          - PostgreSQL keeps running.
      primacy_prometheus_cidrs:
        type: list
        elements: str
        default: "`[]`"
        description: ["Networks from which a Prometheus of your own may scrape. Installs the exporters.", PostgreSQL keeps running.]
      primacy_sns_topic:
        type: str
        description: ["The SNS topic that receives events: `create`, or the ARN of an existing standard topic.", Restarts the monitors.]
      primacy_sns_subscriptions:
        type: list
        elements: str
        default: none
        description:
          - "Subscribers of the topic that `create` makes: email addresses, HTTPS URLs, and ARNs of SQS queues or Lambda functions."
          - "`primacy apply` adds subscriptions, and removes none."
      primacy_webhook_url: {type: str, description: ["A URL to which events are posted as JSON.", Restarts the monitors.]}
      primacy_slack_url: {type: str, description: ["The URL of a Slack incoming webhook that receives events.", Restarts the monitors.]}
      primacy_egress:
        type: str
        choices: [nat-instances, nat-gateway, endpoints]
        description: >-
          Egress of the private subnets. `nat-instances`: instances of the cluster, whose routes the agents repair. `nat-gateway`: managed
          by AWS, and more expensive. `endpoints`: VPC endpoints only, so hosts reach AWS but not the internet.
      primacy_way_out:
        type: str
        choices: [nat-instances, nat-gateway, endpoints]
        default: as `primacy_egress`
        description: The older name of `primacy_egress`.
      primacy_fencing:
        type: dict
        options:
          method: {type: str, choices: [none, stop-instance, isolate], description: The fencing method.}
          on_timeout: {type: str, choices: [promote, wait], description: The action if EC2 does not confirm the fencing.}
          when_unanswered: {type: str, choices: [promote, wait], description: The older name of `on_timeout`.}
          undo: {type: str, choices: [manual, automatic, person], description: Who brings a fenced node back.}
        default: "`{}`; with `primacy_ha_stack: pacemaker` `stop-instance`, `wait`, `automatic`"
        description: >-
          How a failed primary's instance is stopped or isolated before another node is promoted. `method`: `none`, `stop-instance` or
          `isolate`. `on_timeout`: `promote` or `wait`. `timeout_s`: 60 by default. `undo`: `manual`, or `automatic` (only with
          `stop-instance`). With Pacemaker, keep the default. The older `when_unanswered` and `undo: person` still work.
      primacy_app_database: {type: str, description: ["The application's database, unless `postgresql_databases` declares others."]}
      primacy_app_user: {type: str, description: ["The application's role, unless `postgresql_roles` declares others."]}
      primacy_instance_types:
        type: dict
        description:
          - >-
            Instance type per role: `db`, `app` (default `t3.small`), `nat` (default `t3.micro`), `quorum` for the quorum host of a
            two-node Pacemaker cluster (default `t3.nano`), and `mon` for the Prometheus host (default `t3.micro`).
      primacy_storage:
        type: str
        choices: [ebs, instance-store]
        description:
          - >-
            Where the nodes keep the data: on a gp3 volume, or on the instance's only local NVMe disk, which a stop erases.
            `instance-store` needs three nodes in three zones, `primacy_mode: strict` and backups.
      primacy_data_volume_gib:
        type: int
        description:
          - Minimum size of each node's gp3 data volume, in GiB. The volume is kept when its instance is terminated.
      primacy_data_volume_max_gib:
        type: int
        default: "`0`"
        description:
          - "Size up to which the data volumes grow automatically, in GiB. 0: no storage autoscaling."
      primacy_data_volume_iops:
        type: int
        default: "`0`"
        description:
          - "IOPS of each data volume, from 3000 to 80000. 0: new volumes get 3000, and existing ones keep theirs."
      primacy_data_volume_throughput:
        type: int
        default: "`0`"
        description:
          - "Throughput of each data volume, from 125 to 2000 MiB/s. 0: new volumes get 125, and existing ones keep theirs."
      primacy_kms_key:
        type: str
        description:
          - >-
            The KMS key for all volumes: `create` for a new key `alias/primacy-CLUSTER` with yearly rotation, or the ARN of your own key.
            Empty: the account's default EBS key.
      primacy_drill_window:
        type: str
        default: empty
        description:
          - "Time range (UTC) in which one switchover drill runs, such as `Sun 03:00-04:00`; daily without a day. Empty: none."
          - Restarts nothing.
      primacy_maintenance_window:
        type: str
        default: empty
        description:
          - "Time range (UTC) in which `primacy maintain` works, such as `Sun 03:00-05:00`; daily without a day. Empty: none."
          - Restarts the monitors.
      primacy_lose_unlogged_rows:
        type: bool
        default: "`false`"
        description:
          - "Whether every switchover may empty unlogged tables that have rows, also one of `primacy maintain` or a scheduled drill."
          - Restarts the agents.
      primacy_auto_replace:
        type: bool
        default: "`false`"
        description:
          - "Whether `primacy maintain` replaces a lost host, and moves a host before an event that EC2 has scheduled."
          - Restarts the monitors.
      primacy_auto_replace_after_min:
        type: int
        default: "20"
        description:
          - "Minutes between the run of `primacy maintain` that finds a host dead, and the first that may replace it."
          - Restarts nothing.
      primacy_ssh_public_keys:
        type: raw
        default: empty
        description:
          - "A list of further public keys that may log in to every host, as lines of authorized_keys."
          - Restarts nothing.
      primacy_replication_auth:
        type: str
        choices: [password, certificate]
        default: "`password`"
        description:
          - "How the nodes log in to each other for replication and pg_rewind: `password` or `certificate`."
          - Restarts the agents, one at a time. Each standby reconnects once.
      primacy_certificate_names:
        type: list
        elements: str
        default: empty
        description:
          - Further DNS names and IP addresses for the certificates of PostgreSQL and the poolers, such as a name for the writer.
          - Issues new certificates, which restarts pgpool-II and the agents.
      primacy_audit:
        type: bool
        default: "`false`"
        description:
          - Log connections with the client's address, and changes of schemas, roles and privileges with pgaudit.
          - Restarts the poolers. PostgreSQL needs a restart, which `primacy restart --pending` performs.
      primacy_sizing:
        type: str
        choices: [auto, none]
        default: "`none`"
        description:
          - >-
            `auto`: [settings follow the instance type and the data volume](../reference/sizing.md), `pg_stat_statements` is on,
            and declared extensions bring their packages and libraries. The inventory's own values win.
          - PostgreSQL needs a restart, which `primacy restart --pending` performs.
      primacy_overcommit:
        type: str
        choices: [strict, system]
        default: "`system`"
        description:
          - >-
            `strict`: [a query that exhausts memory fails alone](../how-to/sizing.md), because the nodes' kernels refuse to overcommit.
            `system` leaves their settings as they are.
          - Restarts the agents one at a time; PostgreSQL keeps running.
      primacy_prewarm:
        type: bool
        default: "`false`"
        description:
          - >-
            Keep what the primary has in shared buffers in each standby's page cache, so that it is fast at once after a promotion.
            Every five minutes, each standby fetches 3 MB per GB of `shared_buffers` from the primary.
          - Restarts nothing.
      primacy_backup:
        type: bool
        description:
          - Enables backups and WAL archiving to S3, for point-in-time recovery. A cluster that runs without them must say `false`.
      primacy_backup_retention_days:
        type: int
        default: "`7`"
        description: ["Length of the point-in-time recovery window, 7 to 35 days.", "Restarts nothing."]
      primacy_backup_version_days:
        type: int
        default: "`0`"
        description: >-
          Days for which the buckets that Primacy creates keep deleted and overwritten files, for `restore_as_of`. 0: 7 days in a new
          bucket, and no change to an existing one.
      primacy_backup_window:
        type: str
        default: empty
        description:
          - "Time range (UTC) in which one automatic backup starts each day, such as `02:00-04:00`. Empty: a backup every 6 hours."
          - Restarts nothing.
      primacy_backup_from:
        type: str
        choices: [standby, primary]
        default: "`standby`"
        description:
          - "The node from which backups read. `standby` falls back to the primary, and opens port 8432 among the nodes."
          - Restarts the agents when it is first `standby`.
      primacy_backup_processes:
        type: int
        default: "`0`"
        description: ["pgBackRest's `process-max`. 0: by the vCPUs with `primacy_sizing: auto`, otherwise 2.", Restarts nothing.]
      primacy_backup_bucket:
        type: str
        default: "`create`"
        description: >-
          The backup bucket. `create` creates `primacy-CLUSTER-ACCOUNT-REGION`: private, encrypted, versioned and TLS-only. You can also
          name your own bucket, which must be versioned and is not reconfigured.
      primacy_backup_kms_key:
        type: str
        default: empty
        description: "ARN of the KMS key that encrypts the backups. Empty: S3-managed keys."
      primacy_backup_copy_region:
        type: str
        default: empty
        description: >-
          A second region, to which S3 replicates the backups. Empty: no copy. With `primacy_backup_copy_bucket`, that bucket's region,
          by default the cluster's.
      primacy_backup_copy_bucket:
        type: str
        default: empty
        description: An existing bucket of [another account](../how-to/protect-backups.md), which receives the copy of the backups.
      primacy_backup_copy_account:
        type: raw
        default: empty
        description: The ID of the account that owns that bucket, in quotes.
      primacy_backup_copy_kms_key:
        type: str
        default: empty
        description: ARN of a KMS key in the copy's region and account. Set it if, and only if, `primacy_backup_kms_key` is set.
      primacy_move_in:
        type: bool
        description: Build the cluster without a database, for a [physical migration](../how-to/migrate.md).
      primacy_partner:
        type: dict
        description: >-
          The other cluster of a [pair](../how-to/second-region.md): its `cluster` name, its `region`, and its `secrets_dir`, unless its
          secrets are in Secrets Manager. `via` (`peering` or `gateway`) is needed where a wider route covers the partner's network.
          `inventory` is its inventory's directory, relative to this one. By default, `primacy` looks beside this one.
          `first` names the cluster that creates the database; until the pair is built, `primacy apply` then builds both.
      primacy_witness_region:
        type: str
        default: empty
        description: A third region for the pair's witness, or `none`. It must be set with `primacy_partner`, alike in both inventories.
      primacy_writer_dns:
        type: dict
        description:
          - >-
            `name`: a private [DNS name](../how-to/connect.md#one-dns-name-for-the-writer) that follows the primary, in any region.
            `vpc_ids`: other VPCs in which it resolves.
          - Reissues PostgreSQL's certificates; PostgreSQL keeps running.
      primacy_secrets:
        type: str
        default: directory
        choices: [directory, secrets-manager]
        description: Where the secrets are kept. With `secrets-manager`, `primacy_secrets_dir` is a working copy.
      primacy_secrets_parameters:
        type: list
        elements: str
        default: "`[]`"
        description: Roles whose login is also published as a SecureString in Parameter Store.
      primacy_secrets_host:
        type: str
        default: "`name`, but published secrets keep their virtual IP"
        choices: ["", name, vip]
        description:
          - >-
            The `host` in the [applications' secrets](../how-to/settings-and-secrets.md#logins-for-applications): `name` for the writer's
            DNS name or load balancer if it has one, or `vip` for its virtual IP.
          - Writes a new version of each secret.
      primacy_secrets_dir:
        type: path
        default: "`inventory/NAME/.secrets`"
        description: The directory on the controller that holds the cluster's passwords, keys and certificates.
      primacy_endpoint_urls:
        type: dict
        description: >-
          The API endpoints that the nodes use: `ec2`, `dynamodb`, `s3`, `sns`, `monitoring`, `logs`, `secretsmanager`, `sts_oidc`,
          `route53`, and in other regions `witness`, `partner_s3`, `partner_secretsmanager`. Empty: the AWS defaults.
      primacy_s3_import_buckets: {type: list, elements: str, description: "Buckets that the extension aws_s3 may import from."}
      primacy_s3_export_buckets: {type: list, elements: str, description: "Buckets that the extension aws_s3 may export to."}
      primacy_s3_kms_keys: {type: list, elements: str, description: "ARNs of the KMS keys that encrypt objects in those buckets."}
      primacy_s3_roles:
        type: list
        elements: str
        description: Roles that may use aws_s3 where `postgresql_extensions` declares it. A role removed from the list keeps its privileges.
      primacy_s3_ca_file:
        type: str
        default: empty
        description: "Path of the CA file for the S3 endpoint, on the nodes. Empty: the system trust store."
      primacy_pgdg:
        type: bool
        description:
          - Adds PostgreSQL's own apt repository, which has every supported version and its extensions.
          - Adds or removes the source; installed packages stay.
      primacy_pgdg_url: {type: str, description: "That repository, or a mirror of it."}
      primacy_pgdg_key:
        type: str
        default: empty
        description: "Its key, as ASCII-armored text, a URL or a path on the hosts. Empty: the key in Debian's `postgresql-common`."
      primacy_pgdg_fingerprint: {type: str, description: "The fingerprint that the key must have."}
      primacy_apt_repositories:
        type: list
        elements: dict
        description:
          - >-
            Further signed apt repositories [for extensions](../how-to/databases.md#extensions-from-another-repository), each with `name`,
            `url`, `key`, `fingerprint` and the `packages` that it may supply, and optionally `suite` and `components`.
          - Adds or removes the sources; installed packages stay.
      postgresql_adopt_host:
        type: str
        description: "The host whose existing server becomes the first node of the new cluster."
      postgresql_adopt_data_dir:
        type: raw
        description:
          - >-
            Path of the data directory to adopt. It is moved into place, or copied if it is on another file system. `true`: the data is
            already in `postgresql_data_dir`.
      postgresql_adopt_stop:
        type: bool
        description: "Allow the adopted server to be stopped. Its systemd unit is then disabled."
