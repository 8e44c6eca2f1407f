---
- name: Check that every replay delay is a number of minutes, and that two promotable nodes remain
  ansible.builtin.assert:
    that: preflight_problems | length == 0
    quiet: true
    fail_msg: "{{ preflight_problems | join('\n') }}"
  vars:
    preflight_problems: "{{ preflight__replay_delays | primacy.primacy.replay_problems(preflight__never_primary) }}"
