---
# Also used by playbooks/internal/discover.yml. A subnet without an explicit association uses the VPC's main route table.
- name: Look up the route tables of the existing VPC
  amazon.aws.ec2_vpc_route_table_info:
    region: "{{ provision_region }}"
    filters: {vpc-id: "{{ provision_vpc_id }}"}
  register: provision_tables_there

- name: Record each subnet's route table
  ansible.builtin.set_fact:
    provision_tables_by_subnet: >-
      {%- set tables = {} -%}
      {%- for table in provision_tables_there.route_tables -%}
      {%- for link in table.associations -%}
      {{- tables.update({'main' if link.main else link.subnet_id | default('gateway'): table.id}) -}}
      {%- endfor -%}
      {%- endfor -%}
      {{ tables }}

- name: Record the zones that have an active default route
  ansible.builtin.set_fact:
    provision_led_azs: >-
      {%- set led = [] -%}
      {%- for table in provision_tables_there.route_tables -%}
      {%- for route in table.routes if route.destination_cidr_block | default('') == '0.0.0.0/0' and route.state == 'active' -%}
      {{- led.append(table.id) -}}
      {%- endfor -%}
      {%- endfor -%}
      {%- set azs = [] -%}
      {%- for az in provision_azs if provision_private_subnet_ids -%}
      {%- set subnet = provision_private_subnet_ids[loop.index0] -%}
      {%- if provision_tables_by_subnet[subnet] | default(provision_tables_by_subnet.main) in led -%}
      {{- azs.append(az) -}}
      {%- endif -%}
      {%- endfor -%}
      {{ azs }}

- name: Record the route tables of the nodes' subnets
  ansible.builtin.set_fact:
    provision_used_table_ids: >-
      {%- set used = [] -%}
      {%- for subnet in provision_private_subnet_ids -%}
      {{- used.append(provision_tables_by_subnet[subnet] | default(provision_tables_by_subnet.main)) -}}
      {%- endfor -%}
      {{ used | unique | sort }}

- name: Record the existing route tables that get routes to the virtual IPs
  ansible.builtin.set_fact:
    provision_named_table_ids: "{{ provision_used_table_ids | union(provision_shared_route_table_ids) }}"
