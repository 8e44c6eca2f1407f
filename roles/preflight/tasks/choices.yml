---
# playbooks/internal/check_values.yml checks every choice among words against the argument specs.
- name: Check that the health check port is free
  ansible.builtin.assert:
    that: primacy_check_port | string == '0' or primacy_check_port | int in range(1024, 65536) | difference(preflight_taken)
    quiet: true
    fail_msg: >-
      CheckPortTaken: primacy_check_port is '{{ primacy_check_port }}'; expected 0 (disabled) or a port from 1024 to 65535 other than
      {{ preflight_taken | join(', ') }}, which the nodes already use. HINT: use 8010.
  vars:
    preflight_taken: [5432, 5433, 8009, 9999]

- name: Check the number of nodes
  ansible.builtin.assert:
    that: (preflight__node_count | int) in range(1, 17)
    quiet: true
    fail_msg: >-
      NodeCountOutOfRange: primacy_node_count is {{ preflight__node_count }}, expected 1 to 16. HINT: 2 nodes survive the loss of one; 3
      nodes still have a standby afterwards.
