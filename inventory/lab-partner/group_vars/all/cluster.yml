---
# A second cluster, in the second region of the lab. docs/reference/settings.md describes all of them.
primacy_cluster: primacy-dr
primacy_region: eu-west-1
primacy_azs: [eu-west-1a, eu-west-1b, eu-west-1c]
primacy_vpc_cidr: 10.1.0.0/16
primacy_private_cidrs: [10.1.11.0/24, 10.1.12.0/24, 10.1.13.0/24] # one per zone, in the order of primacy_azs
primacy_public_cidrs: [10.1.1.0/24, 10.1.2.0/24, 10.1.3.0/24] # used in zones with a NAT instance
primacy_node_count: 2
primacy_vip_writer: 172.16.53.1
primacy_vip_reader: 172.16.53.2 # routes to standbys
primacy_check_port: 8010 # for HAProxy (docs/how-to/connect.md)

postgresql_wal_level: logical # the fault tests cover change data capture
# primacy_mode: async, quorum or strict; the default is quorum
primacy_profile: balanced

primacy_strict_inventory: false # the tests override this file with later ones

primacy_backup: false # true: backups and WAL archive in S3 (docs/how-to/backup-and-pitr.md)

failover_agent_max_staleness_s: 0 # the fault tests read from standbys that they hold back

primacy_app_database: app
primacy_app_user: app

primacy_instance_types: {db: t3.medium, app: t3.small, nat: t3.nano}
primacy_data_volume_gib: 8
primacy_kms_key: create # encrypts all volumes; or a key ARN; or empty for the account's default EBS key
