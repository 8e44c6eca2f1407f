---
- name: Switch over to a standby if this node is the primary
  primacy.primacy.host_program:
    name: service
    arguments:
      step: switch_over
      node: "{{ inventory_hostname }}"
      reason: "{{ hostvars[primacy_controller].primacy__lock.playbook | default('a playbook') }}"
      loses_slots: "{{ update_lose_logical_slots | default(false) | bool }}"
      loses_unlogged: "{{ rolling_lose_unlogged_rows | bool }}"
      max_wait_s: "{{ rolling__max_wait_s }}"
  register: rolling__switched

- name: Name the logical slots that the switchover has lost
  ansible.builtin.debug:
    msg: The logical slots {{ rolling__switched.result.lost_slots | join(', ') }} are lost. Their consumers must resynchronize.
  when: rolling__switched.result.lost_slots | length > 0
