---
# Hands failover control from the agents to Pacemaker, unless it has it already. The primary keeps serving, but there is no failover until
# Pacemaker has identified it and left maintenance mode. An interrupted run resumes.
- name: Wait until there is a primary
  ansible.builtin.import_role:
    name: failover_agent
    tasks_from: wait_healthy
  vars:
    failover_agent__wait: {timeout_s: 180, nodes: []}
  run_once: true

- name: Check for an unfinished change of stack
  ansible.builtin.command: crm_attribute --type crm_config --name primacy-changes-stack --query --quiet --default false
  register: pacemaker__begun
  changed_when: false
  check_mode: false
  run_once: true

- name: Hand failover control to Pacemaker
  ansible.builtin.command:
    argv: [sh, -c, "{{ lookup('ansible.builtin.file', 'decide.sh') }}", decide.sh,
           "{{ 'paused' if failover_agent__healthy.paused else '' }}"]
  changed_when: true
  run_once: true
  when: pacemaker__begun.stdout == 'true' or failover_agent__healthy.stack | default('agents') != 'pacemaker'

- name: Record the stack on the controller
  ansible.builtin.copy:
    content: "pacemaker\n"
    dest: "{{ primacy_secrets_dir }}/stack"
    mode: "0600"
  delegate_to: localhost
  become: false
  run_once: true

- name: Store the record
  ansible.builtin.include_role:
    name: cluster_secrets
    tasks_from: store
  when: primacy_has_secrets_manager
