---
# Also used by playbooks/internal/discover.yml. A subnet without an explicit association uses the VPC's main route table.
- name: Look up the route tables of the existing VPC
  amazon.aws.ec2_vpc_route_table_info:
    region: "{{ primacy_region }}"
    filters: {vpc-id: "{{ primacy_vpc_id }}"}
  register: provision_tables_there

- name: Record each subnet's route table
  ansible.builtin.set_fact:
    provision_tables_by_subnet: "{{ provision_tables_there.route_tables | primacy.primacy.tables_by_subnet }}"

- name: Record the zones that have an active default route
  ansible.builtin.set_fact:
    provision_led_azs: >-
      {{ provision_tables_there.route_tables | primacy.primacy.zones_with_default_route(primacy_azs, primacy_private_subnet_ids) }}

- name: Record the route tables of the nodes' subnets
  ansible.builtin.set_fact:
    provision_used_table_ids: >-
      {%- set used = [] -%}
      {%- for subnet in primacy_private_subnet_ids -%}
      {{- used.append(provision_tables_by_subnet[subnet] | default(provision_tables_by_subnet.main)) -}}
      {%- endfor -%}
      {{ used | unique | sort }}

- name: Record the existing route tables that get routes to the virtual IPs
  ansible.builtin.set_fact:
    provision_named_table_ids: "{{ provision_used_table_ids | union(primacy_shared_route_table_ids) }}"
