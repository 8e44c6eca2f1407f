---
# The plan depends on the instances: a node stays in its zone when zones are added.
- name: Look up the existing instances, subnets and internet gateway
  primacy.primacy.controller:
    program: network
    step: list
    request: "{{ provision_network_request }}"
  register: provision__listed
  check_mode: false

- name: Record what exists
  ansible.builtin.set_fact:
    provision_before: "{{ provision__listed.result }}"
