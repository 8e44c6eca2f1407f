---
# Checks only the form; account.yml checks that the resources exist and are suitable.
- name: Check the format of every ID
  ansible.builtin.assert:
    that: item.id is match(item.kind ~ '-[0-9a-f]{8,}$')
    quiet: true
    fail_msg: >-
      BadId: {{ item.setting }} contains '{{ item.id }}', expected an ID that starts with {{ item.kind }}-. HINT: aws ec2
      describe-{{ {'vpc': 'vpcs', 'subnet': 'subnets', 'rtb': 'route-tables'}[item.kind] }} lists the IDs.
  loop: >-
    {{ primacy_vpc_id | primacy.primacy.network_ids(private=primacy_private_subnet_ids, public=primacy_public_subnet_ids,
    route_tables=primacy_shared_route_table_ids) }}
  loop_control: {label: "{{ item.id }}"}

- name: Check that existing subnets and route tables come with their VPC
  ansible.builtin.assert:
    that: primacy_vpc_id != '' or preflight_ids | length == 0
    quiet: true
    fail_msg: >-
      VpcNotNamed: the inventory names {{ preflight_ids | join(', ') }}, but primacy_vpc_id is not set. HINT: set primacy_vpc_id to the
      VPC that contains them.
  vars:
    preflight_ids: "{{ primacy_private_subnet_ids + primacy_public_subnet_ids + primacy_shared_route_table_ids }}"

- name: Check that there is one existing subnet per zone
  ansible.builtin.assert:
    that: item | length == 0 or (item | length == primacy_azs | length and item | unique | length == item | length)
    quiet: true
    fail_msg: >-
      SubnetsNotPerZone: found {{ item | unique | length }} distinct subnets ({{ item | join(', ') }}) for {{ primacy_azs | length }}
      zones. HINT: list one subnet per zone, in the order of primacy_azs, or none.
  loop: ["{{ primacy_private_subnet_ids }}", "{{ primacy_public_subnet_ids }}"]
