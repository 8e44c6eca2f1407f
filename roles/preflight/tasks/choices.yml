---
- name: Check ha_stack
  ansible.builtin.assert:
    that: preflight_stack in ['agents', 'pgpool', 'pacemaker']
    quiet: true
    fail_msg: >-
      StackMissing: ha_stack is '{{ preflight_stack }}'; expected 'agents', 'pacemaker', or 'pgpool' (agents with a pooler). HINT: set
      ha_stack to agents, and choose the pooler with primacy_pooler.

- name: Check the replication mode
  ansible.builtin.assert:
    that: preflight_mode in ['async', 'quorum', 'strict']
    quiet: true
    fail_msg: >-
      ModeMissing: primacy_mode is '{{ preflight_mode }}'; expected 'async', 'quorum' or 'strict'. HINT: quorum loses no acknowledged
      commit; async can lose the last commits in a failover (docs/concepts/durability.md).

- name: Check the timing profile
  ansible.builtin.assert:
    that: preflight_profile in ['fast', 'balanced', 'patient']
    quiet: true
    fail_msg: >-
      ProfileMissing: primacy_profile is '{{ preflight_profile }}'; expected 'fast', 'balanced' or 'patient'. HINT: failover_agent_timings
      overrides individual timings of a profile; see docs/reference/settings.md.

- name: Check the egress setting
  ansible.builtin.assert:
    that: preflight_way_out in ['nat-instances', 'nat-gateway', 'endpoints']
    quiet: true
    fail_msg: >-
      WayOutUnknown: primacy_way_out is '{{ preflight_way_out }}'; expected 'nat-instances', 'nat-gateway' or 'endpoints'.
      HINT: docs/how-to/networking.md compares their costs and limits.

- name: Check that the health check port is free
  ansible.builtin.assert:
    that: preflight_check_port | string == '0' or preflight_check_port | int in range(1024, 65536) | difference(preflight_taken)
    quiet: true
    fail_msg: >-
      CheckPortTaken: primacy_check_port is '{{ preflight_check_port }}'; expected 0 (disabled) or a port from 1024 to 65535 other than
      {{ preflight_taken | join(', ') }}, which the nodes already use. HINT: use 8010.
  vars:
    preflight_taken: [5432, 5433, 8009, 9999]

- name: Check the number of nodes
  ansible.builtin.assert:
    that: (preflight_node_count | int) in range(1, 17)
    quiet: true
    fail_msg: >-
      NodeCountOutOfRange: primacy_node_count is {{ preflight_node_count }}, expected 1 to 16. HINT: 2 nodes survive the loss of one; 3
      nodes still have a standby afterwards.
