---
# The cluster's settings. docs/reference/settings.md describes all of them.
# This example has no alerts. `primacy init NAME` writes the inventory of a production cluster.
primacy_cluster: primacy
primacy_region: eu-central-1
primacy_azs: [eu-central-1a, eu-central-1b, eu-central-1c]
primacy_vpc_cidr: 10.0.0.0/16
primacy_private_cidrs: [10.0.11.0/24, 10.0.12.0/24, 10.0.13.0/24] # one per zone, in the order of primacy_azs
primacy_public_cidrs: [10.0.1.0/24, 10.0.2.0/24, 10.0.3.0/24] # used in zones with a NAT instance
primacy_node_count: 3
primacy_vip_writer: 172.16.52.1
primacy_vip_reader: 172.16.52.2 # routes to standbys
primacy_check_port: 0 # 8010 enables HTTP health checks for proxies and monitoring (docs/how-to/connect.md)

# primacy_ha_stack: agents, pacemaker or pgpool (the agents, and pgpool-II); the default is pgpool
postgresql_wal_level: replica # logical for subscriptions and change data capture; a change needs a restart
# primacy_mode: async, quorum or strict; the default is quorum
primacy_profile: balanced

primacy_strict_inventory: true # refuse what would have no effect, such as a misspelt or overridden setting

primacy_backup: true # backups and WAL archive in S3 (docs/how-to/backup-and-pitr.md)

failover_agent_max_staleness_s: 30 # a standby whose data is older gets no new readers (docs/concepts/endpoints.md)

primacy_app_database: app
primacy_app_user: app

# Three nodes need 14 vCPUs; a new account may be limited to 5. See "Quotas" in docs/getting-started/first-aws-cluster.md.
primacy_instance_types: {db: m7i.large, app: t3.small, nat: t3.micro}
primacy_data_volume_gib: 100
primacy_kms_key: create # encrypts all volumes; or a key ARN; or empty for the account's default EBS key
primacy_sizing: auto # settings follow the instance type and the volume (docs/reference/sizing.md)
primacy_overcommit: strict # a query that exhausts memory fails alone (docs/how-to/sizing.md)
