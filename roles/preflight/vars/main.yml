---
preflight__fencing: "{{ primacy_fencing | primacy.primacy.current_keys }}"
preflight__settings:
  cluster: "{{ primacy_cluster }}"
  region: "{{ primacy_region }}"
  zones: "{{ primacy_azs }}"
  node_count: "{{ preflight__node_count }}"
  nodes: "{{ preflight__nodes }}"
  version: "{{ postgresql_version | int }}"
  check_port: "{{ primacy_check_port }}"
  drill_window: "{{ primacy_drill_window }}"
  maintenance_window: "{{ primacy_maintenance_window }}"
  fencing: "{{ preflight__fencing }}"
  ha_stack: "{{ primacy_ha_stack }}"
  has_quorum_host: "{{ groups['quorum'] | default([]) | length > 0 }}"
  balancers: "{{ primacy_balancers | default([]) }}"
  endpoints: "{{ primacy_generation_endpoints }}"
  pool:
    pooler: "{{ primacy_pooler }}"
    hosts: "{{ groups['pool'] | default([]) }}"
    port: "{{ primacy_pool_port }}"
    other_ports: "{{ [22, postgresql_port, failover_agent_replication_port, failover_agent_peer_port, primacy_monitor_port] }}"
    connections: "{{ primacy_pool_connections }}"
    max_connections: "{{ primacy_max_connections }}"
    declared_limit: "{{ postgresql_max_connections | default(primacy_defaults.postgresql_max_connections) }}"
    is_strict: "{{ primacy_strict_inventory | default(primacy_defaults.primacy_strict_inventory) | bool }}"
  has_backup: "{{ primacy_backup | bool }}"
  backup:
    bucket: "{{ primacy_backup_bucket }}"
    kms_key: "{{ primacy_backup_kms_key }}"
    copy_region: "{{ primacy_backup_copy_region }}"
    copy_bucket: "{{ primacy_backup_copy_bucket }}"
    copy_account: "{{ primacy_backup_copy_account }}"
    copy_kms_key: "{{ primacy_backup_copy_kms_key }}"
    version_days: "{{ primacy_backup_version_days }}"
    retention_days: "{{ primacy_backup_retention_days }}"
    window: "{{ primacy_backup_window }}"
    archive_commands: "{{ [postgresql_archive_command | default('', true), postgresql_restore_command | default('', true)] }}"
  network:
    vpc_id: "{{ primacy_vpc_id }}"
    cidr: "{{ primacy_vpc_cidr }}"
    private_ids: "{{ primacy_private_subnet_ids }}"
    public_ids: "{{ primacy_public_subnet_ids }}"
    table_ids: "{{ primacy_shared_route_table_ids }}"
    subnet_cidrs: "{{ preflight__subnet_cidrs }}"
    needs_public_subnets: "{{ preflight__needs_public_subnets }}"

preflight__timing_overrides: "{{ failover_agent_timings | default({}) }}"
preflight__node_count: "{{ primacy_node_count | default(2) | int }}"
# Only subnets that will be created.
preflight__subnet_cidrs: >-
  {{ ([] if primacy_private_subnet_ids else primacy_private_cidrs)
  + ([] if primacy_public_subnet_ids or not preflight__needs_public_subnets else primacy_public_cidrs) }}
# An existing VPC may already have a NAT gateway; the account check finds out.
preflight__needs_public_subnets: >-
  {{ primacy_egress == 'nat-instances' or (primacy_egress == 'nat-gateway' and not primacy_vpc_id) }}
# A node that does not exist yet has only the group variables.
preflight__replay_delays: "{{ preflight__nodes | primacy.primacy.replay_delays(hostvars, postgresql_replay_delay_min | default(0)) }}"
preflight__never_primary: >-
  {%- set found = [] -%}
  {%- for name in groups['db'] | default([]) if hostvars[name].failover_agent_nofailover | default(false) | bool -%}
  {{- found.append(name) -}}
  {%- endfor -%}
  {{ found }}
preflight__instance_types: "{{ primacy__instance_types | combine(primacy_instance_types | default({})) }}"
# The instances that `provision` plans, if that role is in the play.
preflight__machines: "{{ provision_machines | default([]) }}"

preflight__first: "{{ primacy_first_node_number | default(1) }}"
# The nodes that exist or are planned.
preflight__nodes: >-
  {{ range(preflight__first, preflight__first + preflight__node_count | int) | map('regex_replace', '^', 'db') | list
  | union(primacy_node_hosts | default([])) }}
