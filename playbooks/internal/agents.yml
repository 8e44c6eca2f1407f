---
# Installs the agent's release and settings on all nodes in parallel, then restarts the agents that need it one at a time: the standbys
# first, the lease holder last. Stops at the first failure. The importing playbook has validated the roles' variables.
- name: Install and configure the agents
  hosts: "{{ 'db:&up' | primacy.primacy.if_due }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Install and configure the agent, and check whether it needs a restart
      ansible.builtin.include_role:
        name: failover_agent
        rolespec_validate: false
      vars:
        failover_agent_restart: false

    - name: Group the nodes whose agent needs a restart
      ansible.builtin.group_by:
        key: agents_{{ 'due' if failover_agent__due.result.changed else 'current' }}
      changed_when: false

- name: Stop if a host was lost
  ansible.builtin.import_playbook: stop_if_lost.yml

- name: Restart the agents
  ansible.builtin.import_playbook: rolling.yml
  vars:
    rolling_hosts: agents_due
    rolling_role: failover_agent
    rolling_tasks: restart
    rolling_stops_postgresql: false

- name: Begin the part monitors
  ansible.builtin.import_playbook: part.yml
  vars: {site__part: monitors}

# For the playbooks that do not provision: the next play stops the metrics, which would set off an alarm.
- name: Remove the alarms if CloudWatch is switched off
  hosts: "{{ 'localhost' | primacy.primacy.if_due }}"
  any_errors_fatal: true
  gather_facts: false
  roles:
    - role: primacy # for its settings
  tasks:
    - name: Remove the alarms and the dashboard
      ansible.builtin.include_role:
        name: monitor
        tasks_from: cloudwatch
      vars:
        monitor__step: remove
      when: not primacy_has_cloudwatch and monitor__cloudwatch is not defined

- name: Verify that every node runs the installed release, and set up the monitors
  hosts: "{{ 'db:&up' | primacy.primacy.if_due }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Verify the agent
      ansible.builtin.include_role:
        name: failover_agent
        tasks_from: verify
      when: not ansible_check_mode

    - name: Set up or stop prewarming
      ansible.builtin.include_role:
        name: prewarm
        rolespec_validate: false

    - name: Set up the monitor
      ansible.builtin.include_role:
        name: monitor
        rolespec_validate: false

    - name: Set up or remove the verifier of IAM logins
      ansible.builtin.include_role:
        name: iam_login
        rolespec_validate: false

- name: Stop if a host was lost
  ansible.builtin.import_playbook: stop_if_lost.yml
