---
# Gateways and endpoints take minutes.
- name: Delete the cluster's network, except for what others need
  ansible.builtin.import_tasks: network_step.yml
  vars: {teardown__step: remove, teardown__vpc_ids: ["{{ teardown_vpc_id }}"]}

- name: Record the retained parts of the network
  ansible.builtin.set_fact:
    teardown__kept: "{{ [teardown__kept | default([]), teardown_outcome | primacy.primacy.kept_network_lines] | flatten(levels=1) }}"
  when: (teardown_outcome.kept + teardown_outcome.left_by) | length > 0
  vars:
    teardown_outcome: "{{ teardown_outcomes | first }}"
