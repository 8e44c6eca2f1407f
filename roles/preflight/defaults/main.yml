---
preflight_fencing: "{{ primacy_fencing | primacy.primacy.released_keys }}"
preflight_stack: "{{ ha_stack }}"
preflight_pooler: "{{ primacy_pooler }}"
preflight_pool_port: "{{ primacy_pool_port }}"
preflight_other_ports: >-
  {{ [22, postgresql_port, failover_agent_replication_port, failover_agent_peer_port,
  primacy_monitor_port] }}
preflight_pool_connections: "{{ primacy_pool_connections }}"
preflight_max_connections: "{{ primacy_max_connections }}"
preflight_poolers: "{{ groups['pool'] | default([]) | length or preflight_node_count }}"
preflight_backup_retention_days: "{{ primacy_backup_retention_days }}"
preflight_drill_window: "{{ primacy_drill_window }}"
preflight_maintenance_window: "{{ primacy_maintenance_window }}"
preflight_backup_window: "{{ primacy_backup_window }}"
preflight_archive_commands: "{{ [postgresql_archive_command | default('', true), postgresql_restore_command | default('', true)] }}"
preflight_mode: "{{ primacy_mode | default('quorum', true) }}"
preflight_profile: "{{ primacy_profile }}"
preflight_timings: "{{ failover_agent_timings | default({}) }}"
preflight_postgres_version: "{{ postgresql_version | int }}"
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
preflight_vpc_id: "{{ primacy_vpc_id }}"
preflight_private_subnet_ids: "{{ primacy_private_subnet_ids }}"
preflight_public_subnet_ids: "{{ primacy_public_subnet_ids }}"
preflight_shared_route_table_ids: "{{ primacy_shared_route_table_ids }}"
preflight_check_port: "{{ primacy_check_port }}"
preflight_way_out: "{{ primacy_way_out }}"
preflight_backup: "{{ primacy_backup }}"
preflight_backup_bucket: "{{ primacy_backup_bucket }}"
preflight_backup_copy_region: "{{ primacy_backup_copy_region }}"
preflight_backup_copy_kms_key: "{{ primacy_backup_copy_kms_key }}"
preflight_backup_kms_key: "{{ primacy_backup_kms_key }}"
# A node that does not exist yet has only the group variables.
preflight_replay_delays: "{{ preflight__nodes | primacy.primacy.replay_delays(hostvars, postgresql_replay_delay_min | default(0)) }}"
preflight_never_primary: >-
  {%- set found = [] -%}
  {%- for name in groups['db'] | default([]) if hostvars[name].failover_agent_nofailover | default(false) | bool -%}
  {{- found.append(name) -}}
  {%- endfor -%}
  {{ found }}
preflight_endpoints: "{{ primacy_generation_endpoints }}"
preflight_instance_types: "{{ primacy__instance_types | combine(primacy_instance_types | default({})) }}"

preflight_region: "{{ primacy_region | default('') }}"
preflight_kms_key: "{{ primacy_kms_key }}"
preflight_table: "{{ primacy_store_table }}"
# The instances that `provision` plans, if that role is in the play.
preflight_machines: "{{ provision_machines | default([]) }}"
preflight_image_owner: "{{ provision_image_owner }}"
preflight_image_name: "{{ provision_image_name }}"
