---
preflight_fencing: "{{ primacy_fencing | default({}) }}"
preflight_stack: "{{ ha_stack | default('pgpool') }}"
preflight_pooler: "{{ primacy_pooler }}"
preflight_pool_port: "{{ primacy_pool_port }}"
preflight_other_ports: >-
  {{ [22, postgresql_port | default(5432), failover_agent_replication_port | default(5433), failover_agent_peer_port | default(8009),
  primacy_monitor_port] }}
preflight_pool_connections: "{{ primacy_pool_connections }}"
preflight_max_connections: "{{ postgresql_max_connections | default(200) }}"
preflight_poolers: "{{ groups['pool'] | default([]) | length or preflight_node_count }}"
preflight_backup_retention_days: "{{ primacy_backup_retention_days }}"
preflight_drill_window: "{{ primacy_drill_window }}"
preflight_maintenance_window: "{{ primacy_maintenance_window | default('') }}"
preflight_backup_window: "{{ primacy_backup_window }}"
preflight_archive_commands: "{{ [postgresql_archive_command | default('', true), postgresql_restore_command | default('', true)] }}"
preflight_mode: "{{ primacy_mode | default('quorum', true) }}" # the real default depends on the node count; both are valid
preflight_profile: "{{ primacy_profile | default('balanced') }}"
preflight_timings: "{{ failover_agent_timings | default({}) }}"
preflight_postgres_version: "{{ postgresql_version | default(17) | int }}"
preflight_cluster: "{{ primacy_cluster }}"
preflight_node_count: "{{ primacy_node_count | default(2) | int }}"
preflight_azs: "{{ primacy_azs }}"
preflight_vpc_cidr: "{{ primacy_vpc_cidr }}"
# Only subnets that will be created.
preflight_subnet_cidrs: >-
  {{ ([] if preflight_private_subnet_ids else primacy_private_cidrs)
  + ([] if preflight_public_subnet_ids or not preflight_needs_public_subnets else primacy_public_cidrs) }}
# An existing VPC may already have a NAT gateway; the account check finds out.
preflight_needs_public_subnets: >-
  {{ preflight_way_out == 'nat-instances' or (preflight_way_out == 'nat-gateway' and not preflight_vpc_id) }}
preflight_vpc_id: "{{ primacy_vpc_id | default('') }}"
preflight_private_subnet_ids: "{{ primacy_private_subnet_ids | default([]) }}"
preflight_public_subnet_ids: "{{ primacy_public_subnet_ids | default([]) }}"
preflight_shared_route_table_ids: "{{ primacy_shared_route_table_ids | default([]) }}"
preflight_check_port: "{{ primacy_check_port | default(0) }}"
preflight_way_out: "{{ primacy_way_out | default('nat-instances') }}"
preflight_backup: "{{ primacy_backup | default(false) }}"
preflight_backup_bucket: "{{ primacy_backup_bucket | default('create') }}"
preflight_backup_copy_region: "{{ primacy_backup_copy_region | default('') }}"
preflight_backup_copy_kms_key: "{{ primacy_backup_copy_kms_key | default('') }}"
preflight_backup_kms_key: "{{ primacy_backup_kms_key | default('') }}"
# A node that does not exist yet has only the group variables.
preflight_replay_delays: >-
  {%- set found = {} -%}
  {%- for name in preflight__nodes -%}
  {%- set host = hostvars[name] if name in hostvars else {} -%}
  {%- set _ = found.update({name: host.postgresql_replay_delay_min | default(postgresql_replay_delay_min | default(0))}) -%}
  {%- endfor -%}
  {{ found }}
preflight_never_primary: >-
  {%- set found = [] -%}
  {%- for name in groups['db'] | default([]) if hostvars[name].failover_agent_nofailover | default(false) | bool -%}
  {{- found.append(name) -}}
  {%- endfor -%}
  {{ found }}
preflight_endpoints: "{{ primacy_generation_endpoints }}"
preflight_instance_types: >-
  {{ {'app': 't3.small', 'nat': 't3.micro', 'quorum': 't3.nano', 'mon': 't3.micro'} | combine(primacy_instance_types | default({})) }}

# Also check the AWS account: quotas, instance types, the AMI and the caller's IAM permissions.
preflight_asks_the_account: true
preflight_region: "{{ primacy_region | default('') }}"
preflight_kms_key: "{{ primacy_kms_key | default('') }}"
preflight_table: "{{ primacy_store_table | default('primacy') }}"
# The instances that `provision` plans, if that role is in the play.
preflight_machines: "{{ provision_machines | default([]) }}"
preflight_image_owner: "{{ provision_image_owner | default('136693071363') }}"
preflight_image_name: "{{ provision_image_name | default('debian-13-{arch}-*') }}"
