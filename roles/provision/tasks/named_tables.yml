---
# Also used by playbooks/internal/discover.yml. A subnet without an explicit association uses the VPC's main route table.
- name: Look up the route tables of the existing VPC
  primacy.primacy.controller:
    program: survey
    step: tables
    request: {cluster: "{{ primacy_cluster | string }}", region: "{{ primacy_region }}", vpc_id: "{{ primacy_vpc_id }}"}
  register: provision_tables_there
  check_mode: false

- name: Record the subnets' route tables, the zones with an active default route, and the tables for the virtual IPs
  ansible.builtin.set_fact:
    provision_tables_by_subnet: "{{ provision__by_subnet }}"
    provision_led_azs: >-
      {{ provision_tables_there.result.route_tables | primacy.primacy.zones_with_default_route(primacy_azs, primacy_private_subnet_ids) }}
    provision_used_table_ids: "{{ provision__used }}"
    provision_named_table_ids: "{{ provision__used | union(primacy_shared_route_table_ids) | sort }}"
  vars:
    provision__by_subnet: "{{ provision_tables_there.result.route_tables | primacy.primacy.tables_by_subnet }}"
    provision__used: >-
      {%- set used = [] -%}
      {%- for subnet in primacy_private_subnet_ids -%}
      {{- used.append(provision__by_subnet[subnet] | default(provision__by_subnet.main)) -}}
      {%- endfor -%}
      {{ used | unique | sort }}
