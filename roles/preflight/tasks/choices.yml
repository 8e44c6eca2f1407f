---
- name: Is the stack one that exists?
  ansible.builtin.assert:
    that: preflight_stack in ['agents', 'pgpool', 'pacemaker']
    quiet: true
    fail_msg: >-
      StackMissing: ha_stack is '{{ preflight_stack }}', which does not exist; there are 'agents', 'pacemaker', and
      'pgpool' for agents with a pooler. HINT: set ha_stack to agents; primacy_pooler names the pooler.

- name: Is the mode one that exists?
  ansible.builtin.assert:
    that: preflight_mode in ['async', 'quorum', 'strict']
    quiet: true
    fail_msg: >-
      ModeMissing: primacy_mode is '{{ preflight_mode }}'; there are 'async', 'quorum' and 'strict'.
      HINT: quorum loses no acknowledged write; async may lose the last ones in a failover (docs/concepts/durability.md).

- name: Is the profile one that exists?
  ansible.builtin.assert:
    that: preflight_profile in ['fast', 'balanced', 'patient']
    quiet: true
    fail_msg: >-
      ProfileMissing: primacy_profile is '{{ preflight_profile }}'; there are 'fast', 'balanced' and 'patient'.
      HINT: failover_agent_timings replaces single timings of a profile, see docs/reference/settings.md.

- name: Is the way out one that exists?
  ansible.builtin.assert:
    that: preflight_way_out in ['nat-instances', 'nat-gateway', 'endpoints']
    quiet: true
    fail_msg: >-
      WayOutUnknown: primacy_way_out is '{{ preflight_way_out }}'; there are 'nat-instances', 'nat-gateway' and 'endpoints'.
      HINT: docs/how-to/networking.md says what each costs and what is lost with it.

- name: Is the port for checks free?
  ansible.builtin.assert:
    that: preflight_check_port | string == '0' or preflight_check_port | int in range(1024, 65536) | difference(preflight_taken)
    quiet: true
    fail_msg: >-
      CheckPortTaken: primacy_check_port is '{{ preflight_check_port }}'; possible are 1024 to 65535, without
      {{ preflight_taken | join(', ') }}, which the nodes use already, and 0 for none. HINT: take 8010.
  vars:
    preflight_taken: [5432, 5433, 8009, 9999]

- name: Is the number of nodes possible?
  ansible.builtin.assert:
    that: (preflight_node_count | int) in range(1, 17)
    quiet: true
    fail_msg: >-
      NodeCountOutOfRange: primacy_node_count is {{ preflight_node_count }}, possible are 1 to 16.
      HINT: 2 nodes survive the loss of one; 3 keep a spare after it.
