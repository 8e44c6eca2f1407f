---
# Checks the running agent, so that the next run catches up on restarts that an interrupted run missed.
- name: Check whether the agent's files have changed since it started
  primacy.primacy.host_program:
    name: agent_restart_due
  register: failover_agent__due
  changed_when: ansible_check_mode and failover_agent__due.result.changed | default(false) # otherwise the restart is the change
  check_mode: false
  vars: {plan__effect: agent}
