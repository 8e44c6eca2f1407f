---
# Asked of the live system, so that a run that was interrupted before its restarts is made good by the next.
- name: Does the agent run with other files than are there now?
  ansible.builtin.command:
    argv: [sh, -c, "{{ lookup('ansible.builtin.file', 'due.sh') }}"]
  register: failover_agent__due
  changed_when: false
  check_mode: false
