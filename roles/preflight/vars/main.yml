---
preflight__fencing: "{{ primacy_fencing | primacy.primacy.current_keys }}"
preflight__other_ports: >-
  {{ [22, postgresql_port, failover_agent_replication_port, failover_agent_peer_port,
  primacy_monitor_port] }}
preflight__poolers: "{{ groups['pool'] | default([]) | length or preflight__node_count }}"
preflight__archive_commands: "{{ [postgresql_archive_command | default('', true), postgresql_restore_command | default('', true)] }}"
preflight__mode: "{{ primacy_mode | default('quorum', true) }}"
preflight__timing_overrides: "{{ failover_agent_timings | default({}) }}"
preflight__postgres_version: "{{ postgresql_version | int }}"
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
