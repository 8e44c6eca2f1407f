---
- name: Check the syntax of addresses and CIDR blocks
  ansible.builtin.assert:
    that: (item | string) is match('^\d+\.\d+\.\d+\.\d+(/\d+)?$') and item | primacy.primacy.cidr_is_valid
    quiet: true
    fail_msg: "BadNetwork: '{{ item }}' is not an IPv4 address or CIDR block. HINT: use the form 10.0.0.0/16, without host bits."
  loop: "{{ [primacy_vpc_cidr] + preflight__subnet_cidrs + primacy_generation_endpoints | map(attribute='vip') }}"
  loop_control: {label: "{{ item }}"}

- name: Check that there are enough zones
  ansible.builtin.assert:
    that:
      - primacy_azs | unique | length == primacy_azs | length
      - primacy_azs | length >= [2, preflight__node_count | int] | min
    quiet: true
    fail_msg: >-
      TooFewZones: primacy_azs has {{ primacy_azs | unique | length }} distinct zones ({{ primacy_azs | join(', ') }}), but
      {{ preflight__node_count }} nodes need {{ [2, preflight__node_count | int] | min }}. HINT: list different zones, each once; nodes in
      the same zone fail together.

- name: Check that every zone has its subnets
  ansible.builtin.assert:
    that: preflight__subnet_cidrs | length == preflight_wanted
    quiet: true
    fail_msg: >-
      SubnetsMissing: primacy_private_cidrs and primacy_public_cidrs contain {{ preflight__subnet_cidrs | length }} CIDR blocks, but
      {{ primacy_azs | length }} zones need {{ preflight_wanted }}. HINT: list one of each per zone, in the order of primacy_azs.
  vars:
    preflight_wanted: >-
      {{ ((0 if primacy_private_subnet_ids else 1)
      + (0 if primacy_public_subnet_ids or not preflight__needs_public_subnets else 1)) * primacy_azs | length }}

- name: Check that every subnet is inside the VPC
  ansible.builtin.assert:
    that: item | primacy.primacy.cidr_within(primacy_vpc_cidr)
    quiet: true
    fail_msg: >-
      SubnetOutsideVpc: the subnet {{ item }} is not inside the VPC's CIDR block {{ primacy_vpc_cidr }}. HINT: change
      primacy_private_cidrs or primacy_public_cidrs.
  loop: "{{ preflight__subnet_cidrs }}"

- name: Check that the subnets do not overlap
  ansible.builtin.assert:
    that: preflight__subnet_cidrs | primacy.primacy.cidr_clashes | length == 0
    quiet: true
    fail_msg: >-
      SubnetsOverlap: {{ preflight__subnet_cidrs | primacy.primacy.cidr_clashes | join('; ') }} overlap.
      HINT: change primacy_private_cidrs or primacy_public_cidrs.

# AWS routes addresses inside the VPC's CIDR block locally. Only an address outside it can be moved with a route (Amazon VPC User Guide,
# "Subnet route tables").
- name: Check that every virtual IP is outside the VPC
  ansible.builtin.assert:
    that: not item.vip | primacy.primacy.cidr_overlaps(primacy_vpc_cidr)
    quiet: true
    fail_msg: >-
      VirtualIpInsideVpc: the endpoint '{{ item.name }}' has the address {{ item.vip }}, which is inside the VPC's CIDR block
      {{ primacy_vpc_cidr }}. HINT: choose an address that neither the VPC nor a connected network uses, such as 172.16.52.1.
  loop: "{{ primacy_generation_endpoints }}"
  loop_control: {label: "{{ item.name }}"}

# "169.254.168.0/22 … not forwarded" (same page).
- name: Check that no virtual IP is link-local
  ansible.builtin.assert:
    that: not item.vip | primacy.primacy.cidr_overlaps('169.254.0.0/16')
    quiet: true
    fail_msg: >-
      VirtualIpNotForwarded: the endpoint '{{ item.name }}' has the address {{ item.vip }}, which is link-local
      (169.254.0.0/16).
      HINT: choose a private address outside the VPC, 172.16.52.1 for example.
  loop: "{{ primacy_generation_endpoints }}"
  loop_control: {label: "{{ item.name }}"}
