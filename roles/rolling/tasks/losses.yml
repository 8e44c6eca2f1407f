---
# Names the logical slots and unlogged rows that a switchover from this node would lose, or refuses it. Changes nothing.
- name: Check what a switchover would lose
  primacy.primacy.host_program:
    name: service
    arguments:
      step: check_losses
      node: "{{ inventory_hostname }}"
      loses_slots: "{{ update_lose_logical_slots | default(false) | bool }}"
      loses_unlogged: "{{ rolling_lose_unlogged_rows | bool }}"
  register: rolling__losses
  check_mode: false
  when: primacy_node_hosts | length > 1

- name: Name what the switchover loses
  ansible.builtin.debug:
    msg: "{{ rolling__losses.result.lines }}"
  when: rolling__losses.result.lines | default([]) | length > 0
