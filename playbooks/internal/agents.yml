---
# Brings the agents' release and settings to all nodes at once, and restarts those that have to be restarted one after the
# other: the standbys first, the holder of the lease last. The first failure ends it.
- name: Install and configure the agents
  hosts: db:&up
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Install and configure the agent
      ansible.builtin.include_role:
        name: failover_agent
      vars:
        failover_agent_restart: false

    - name: Check whether the agent needs a restart
      ansible.builtin.include_role:
        name: failover_agent
        tasks_from: due

    - name: Group the nodes whose agent needs a restart
      ansible.builtin.group_by:
        key: agents_{{ 'due' if 'due:' in failover_agent__due.stdout else 'current' }}
      changed_when: false

- name: Restart the agents
  ansible.builtin.import_playbook: rolling.yml
  vars:
    rolling_hosts: agents_due
    rolling_role: failover_agent
    rolling_tasks: restart
    rolling_stops_postgresql: false

- name: Verify that every node runs what was installed
  hosts: db:&up
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Verify it
      ansible.builtin.include_role:
        name: failover_agent
        tasks_from: verify
      when: not ansible_check_mode
