---
# The rules are in src/primacy_base/inventory/preflight_*.py.
- name: Check the nodes, windows, fencing, pooling, backups, names, endpoints and network
  ansible.builtin.assert:
    that: preflight_problems | length == 0
    quiet: true
    fail_msg: "{{ preflight_problems | join('\n') }}"
  vars:
    preflight_problems: >-
      {{ preflight__settings | primacy.primacy.cluster_problems + preflight__settings | primacy.primacy.network_problems }}

- name: Warn of the pooler's limits
  ansible.builtin.import_tasks: pooling.yml
