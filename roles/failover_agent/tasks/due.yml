---
# Checks the running agent, so that the next run catches up on restarts that an interrupted run missed.
- name: Check whether the agent's files have changed since it started
  ansible.builtin.command:
    argv: [sh, -c, "{{ lookup('ansible.builtin.file', 'due.sh') }}"]
  register: failover_agent__due
  changed_when: false
  check_mode: false
  vars: {plan__effect: agent}
