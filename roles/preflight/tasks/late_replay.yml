---
# PostgreSQL counts the delay in milliseconds, up to 2147483647.
- name: Check that every replay delay is a number of minutes
  ansible.builtin.assert:
    that: item.value | string is match('^[0-9]{1,5}$') and item.value | int <= 35791
    quiet: true
    fail_msg: >-
      ReplayDelayImpossible: postgresql_replay_delay_min of {{ item.key }} is '{{ item.value }}'; expected whole minutes from 0 (no delay)
      to 35791. HINT: use a plain number such as 30.
  loop: "{{ preflight__replay_delays | dict2items }}"
  loop_control: {label: "{{ item.key }}"}

- name: Check that two promotable nodes remain
  ansible.builtin.assert:
    that: preflight_late | length == 0 or preflight_others | length >= 2
    quiet: true
    fail_msg: >-
      TooManyReplayLate: postgresql_replay_delay_min is set for {{ preflight_late | join(', ') }}, and a delayed standby is never
      promoted. That leaves {{ preflight_others | join(', ') | default('no node', true) }}, expected at least two nodes. HINT: set it for
      a single node, in host_vars/{{ preflight_late | last | default('') }}.yml, and set primacy_node_count to 3 or more.
  vars:
    preflight_late: "{{ preflight__replay_delays | dict2items | rejectattr('value', 'in', [0, '0']) | map(attribute='key') | sort }}"
    preflight_others: "{{ preflight__replay_delays.keys() | difference(preflight_late + preflight__never_primary) | sort }}"
