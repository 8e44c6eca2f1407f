---
- name: Wait while a node clones, rewinds or catches up (failoverctl status shows its progress)
  ansible.builtin.command:
    argv: "{{ ['python3', '-c', lookup('ansible.builtin.file', role_path ~ '/../../src/primacy/hosts/await_copies.py')]
      + failover_agent__awaited }}"
    expand_argument_vars: false
  register: failover_agent__copies
  changed_when: false
  check_mode: false
  until: failover_agent__copies.rc != 3
  retries: 1000 # a week
  delay: 0
