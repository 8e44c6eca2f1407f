---
# The zone of each node. An existing node stays where it is; a new one goes to the zone with the fewest nodes.
provision_node_zones: >-
  {%- set there = provision_before.instances | default([]) | selectattr('tags.primacy:role', 'in', provision_node_roles) | list -%}
  {{ dict(there | map(attribute='tags.Name') | zip(there | map(attribute='placement.availability_zone'))) }}
provision_node_roles: [db, db_next]
provision_node_names: >-
  {%- set first = primacy_first_node_number | default(1) -%}
  {{ range(first, first + provision_node_count | int) | map('regex_replace', '^', 'db') | list }}
provision_node_tags: >-
  {{ ({'primacy:generation': primacy_generation | string} if primacy_generation > 1 else {})
  | combine({'primacy:role': 'db_next'} if primacy_builds_next_generation else {}) }}
# The next generation takes the zones of the current one, which have egress.
provision_node_azs: >-
  {%- set others = primacy_other_hosts | default([]) -%}
  {%- set zones = dict(provision_node_names | zip(others | select('in', provision_node_zones) | map('extract', provision_node_zones)))
  | combine(provision_node_zones) -%}
  {%- set taken = zones | reject('match', 'read[0-9]') | reject('in', others) | map('extract', zones) | list -%}
  {%- set planned = [] -%}
  {%- for name in provision_node_names -%}
  {%- if name not in zones -%}
  {%- set loads = [] -%}
  {%- for az in provision_azs -%}
  {{- loads.append(taken | select('equalto', az) | list | length) -}}
  {%- endfor -%}
  {{- taken.append(provision_azs[loads.index(loads | min)]) -}}
  {%- endif -%}
  {{- planned.append(zones[name] | default(taken | last)) -}}
  {%- endfor -%}
  {{ planned }}
# Read replicas take turns among the nodes' zones, which have egress and the endpoints.
provision_replicas: >-
  {%- set zones = provision_node_azs | unique | list -%}
  {%- set planned = [] -%}
  {%- for name in primacy_replica_names | default([]) -%}
  {{- planned.append({'name': name, 'role': 'db', 'az': provision_node_zones[name] | default(zones[loop.index0 % zones | length])}) -}}
  {%- endfor -%}
  {{ planned }}
provision_has_replicas: "{{ provision_replicas | length > 0 or primacy_replica_hosts | default([]) | length > 0 }}"
provision_machines: >-
  {%- set machines = [] -%}
  {%- for az in provision_nat_azs -%}
  {{- machines.append({'name': 'nat-' ~ az[-1], 'role': 'nat', 'az': az}) -}}
  {%- endfor -%}
  {%- for az in provision_node_azs -%}
  {{- machines.append({'name': provision_node_names[loop.index0], 'role': 'db', 'az': az}) -}}
  {%- endfor -%}
  {{- machines.extend(provision_replicas) -}}
  {%- if primacy_app_host | default(true) | bool -%}
  {{- machines.append({'name': 'app1', 'role': 'app', 'az': provision_azs | last}) -}}
  {%- endif -%}
  {%- for az in provision_quorum_azs -%}
  {{- machines.append({'name': 'quorum1', 'role': 'quorum', 'az': az}) -}}
  {%- endfor -%}
  {%- if provision_has_prometheus -%}
  {{- machines.append({'name': 'mon1', 'role': 'mon', 'az': provision_azs | last}) -}}
  {%- endif -%}
  {{ machines }}
provision_has_prometheus: "{{ primacy_has_prometheus | default(false) }}"
# A two-node Pacemaker cluster needs a quorum host in a third zone, unless the inventory already has its own.
provision_quorum_azs: >-
  {{ (provision_azs | difference(provision_node_azs))[:1]
  if provision_ha_stack == 'pacemaker' and provision_node_count | int == 2
  and groups['quorum'] | default([]) | difference(['quorum1']) | length == 0 else [] }}

provision_tags: "{{ primacy_own_tags }}"

provision_data_volume_speed: >-
  {{ {'iops': primacy_data_volume_iops | default(0) | int, 'throughput': primacy_data_volume_throughput | default(0) | int}
  | dict2items | selectattr('value') | items2dict }}
# Without a key, a volume uses the account's default EBS key.
provision_key_arn: >-
  {{ provision_made_key.key_arn | default('') if provision_kms_key == 'create' else provision_kms_key }}
provision_key_alias: alias/primacy-{{ provision_cluster }}

provision_fencing_method: "{{ provision_fencing.method | default('none') }}"

# Check mode cannot start background jobs.
provision_async: "{{ ansible_check_mode | ternary(0, 600) }}"

# A new instance does not list its data volume immediately.
provision_without_data_volume: >-
  {%- set names = [] -%}
  {%- for machine in provision_standing.instances if machine.tags['primacy:role'] in provision_node_roles
  and '/dev/sdf' not in machine.block_device_mappings | map(attribute='device_name') -%}
  {{- names.append(machine.tags.Name) -}}
  {%- endfor -%}
  {{ names }}
