---
provision__instance_types: "{{ primacy__instance_types | combine(primacy_instance_types) }}"

# The filters are in src/primacy_base/inventory/layout.py.
provision_node_zones: >-
  {%- set nodes = provision_before.instances | default([]) | selectattr('tags.primacy:role', 'in', provision_node_roles) | list -%}
  {{ dict(nodes | map(attribute='tags.Name') | zip(nodes | map(attribute='placement.availability_zone')))
  | combine(provision_replaced_zone if replace_request.host | default('') is match('db|read') else {}) }}
# Where `primacy replace` puts its host. A spare is not in the layout yet.
provision_replaced_zone: >-
  {{ {replace_request.host: replace_request.zone} if replace_request.zone | default('') and not replace_request.launches_spare else {} }}
provision_node_roles: [db, db_next]
provision_node_names: >-
  {%- set first = primacy_first_node_number | default(1) -%}
  {{ range(first, first + primacy_node_count | int) | map('regex_replace', '^', 'db') | list }}
provision_node_tags: >-
  {{ ({'primacy:generation': primacy_generation | string} if primacy_generation > 1 else {})
  | combine({'primacy:role': 'db_next'} if primacy_builds_next_generation else {})
  | combine({'primacy:copy-of': primacy_copy_of | string} if primacy_copy_of else {}) }}
provision_node_azs: >-
  {{ provision_node_names | primacy.primacy.node_zones(provision_usable_azs, provision_node_zones, primacy_other_hosts | default([])) }}
provision_has_replicas: "{{ (primacy_replica_names | default([]) + primacy_replica_hosts | default([])) | length > 0 }}"
# `primacy maintain` replaces one host, and postpones the other missing ones.
provision_machines: "{{ provision_all_machines | rejectattr('name', 'in', replace_postponed | default([])) | list }}"
provision_all_machines: >-
  {{ dict(provision_node_names | zip(provision_node_azs))
  | primacy.primacy.machines(primacy_replica_names | default([]), provision_node_zones, nat=provision_nat_azs,
  avoided=primacy_avoided_azs, app=[provision_host_azs.app1] if primacy_app_host | bool else [], quorum=provision_quorum_azs,
  mon=[provision_host_azs.mon1] if provision_has_prometheus else []) }}
provision_usable_azs: "{{ primacy_azs | reject('in', primacy_avoided_azs) | list }}"
# The zones of app1 and mon1: their present ones, or the last that is usable.
provision_host_azs: >-
  {{ {'app1': provision_usable_azs[-1], 'mon1': provision_usable_azs[-1]} | combine(provision_present_host_azs, provision_replaced_zone) }}
provision_present_hosts: "{{ provision_before.instances | default([]) | selectattr('tags.primacy:role', 'in', ['app', 'mon']) | list }}"
provision_present_host_azs: >-
  {{ dict(provision_present_hosts | map(attribute='tags.Name', default='')
  | zip(provision_present_hosts | map(attribute='placement.availability_zone'))) }}
provision_has_prometheus: "{{ primacy_has_prometheus | default(false) }}"
# A two-node Pacemaker cluster needs a quorum host in a third zone, unless the inventory already has its own.
provision_quorum_azs: >-
  {{ (provision_usable_azs | reject('in', provision_node_azs) | list)[:1]
  if primacy_ha_stack == 'pacemaker' and primacy_node_count | int == 2
  and groups['quorum'] | default([]) | difference(['quorum1']) | length == 0 else [] }}

provision_tags: "{{ primacy_own_tags }}"

provision_data_volume_speed: >-
  {{ {'iops': primacy_data_volume_iops | int, 'throughput': primacy_data_volume_throughput | int}
  | dict2items | selectattr('value') | items2dict }}
# Without a key, a volume uses the account's default EBS key.
provision_key_arn: >-
  {{ provision__services.result.volume_key.key_arn | default('') if primacy_kms_key == 'create' else primacy_kms_key }}
provision_key_alias: alias/primacy-{{ primacy_cluster }}

provision_fencing_method: "{{ primacy_fencing.method | default('none') }}"

# Check mode cannot start background jobs.
provision_async: "{{ ansible_check_mode | ternary(0, 600) }}"

# The instances after machines.yml.
provision_standing: {instances: "{{ provision__launched.result.instances }}"}
