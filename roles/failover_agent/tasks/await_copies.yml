---
# Takes failover_agent__awaited (default: all nodes). Ends when they are healthy or make no more progress; the caller checks which.
# Each call is short, so that it fits into an SSH tunnel's hour, and its label shows the progress.
- name: Wait while a node clones, rewinds or catches up
  ansible.builtin.command:
    argv:
      - python3
      - -c
      - "{{ lookup('ansible.builtin.file', role_path ~ '/../../src/primacy/hosts/healthy.py') }}"
      - "{{ failover_agent__request | combine({'noted': failover_agent__answer.noted | default({}) if item else {}}) | to_json }}"
    expand_argument_vars: false
  register: failover_agent__copies
  changed_when: false
  failed_when: false
  check_mode: false
  loop: "{{ range(10000) | list }}" # a week
  loop_control:
    label: "{{ failover_agent__answer.value | default('done') }}"
    break_when: failover_agent__copies.rc | default(1) != 3
  vars:
    failover_agent__answer: "{{ failover_agent__copies.stdout | default('{}', true) | from_json }}"
    failover_agent__request:
      nodes: "{{ failover_agent__awaited | default(none) }}"
      routed: false
      timeout_s: "{{ failover_agent__call_s | default(60) }}"
      stalled_s: "{{ failover_agent__stalled_s | default(100) }}"
