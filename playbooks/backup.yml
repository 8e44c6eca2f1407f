---
# Enables or disables backups on a healthy, running cluster, according to primacy_backup. This restarts PostgreSQL on one standby at a
# time and then switches the primary over; an interrupted run resumes when you repeat it.
#   ansible-playbook primacy.primacy.backup -i inventory/NAME
- name: Discover the cluster
  ansible.builtin.import_playbook: internal/discover.yml
  vars: {check__prefix: backup_, discover_checks_ownership: true}

- name: Require a healthy cluster
  ansible.builtin.import_playbook: internal/require_healthy.yml

- name: Refuse an outage or a loss that was not accepted
  hosts: db:&up
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Check that a standby can take over during the restart
      ansible.builtin.assert:
        that: primacy_node_hosts | length > 1 or backup_without_standby | default(false) | bool
        quiet: true
        fail_msg: >-
          NoStandby: {{ inventory_hostname }} is the only node, so the database is unavailable while PostgreSQL restarts. Nothing was
          changed. HINT: add a node (primacy_node_count), or accept a few seconds of downtime with --accept-outage
          (-e backup_without_standby=true).

    - name: Check what the switchover loses
      ansible.builtin.include_role: {name: backup, tasks_from: losses}

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

- name: Create the backup bucket and grant the nodes access
  ansible.builtin.import_playbook: provision.yml
  vars: {playbook_is_imported: true}

- name: Configure the hosts
  ansible.builtin.import_playbook: hosts.yml
  vars: {playbook_is_imported: true}

- name: Find the nodes that need a PostgreSQL restart
  hosts: db:&up
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Check for a pending restart
      ansible.builtin.include_role:
        name: backup
        tasks_from: due

    - name: Group the nodes that need a restart
      ansible.builtin.group_by:
        key: backup_{{ 'due' if backup__due.stdout == 't' else 'current' }}
      changed_when: false

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

- name: Restart PostgreSQL
  ansible.builtin.import_playbook: internal/rolling.yml
  vars:
    rolling_hosts: backup_due
    rolling_role: backup
    rolling_tasks: restart

- name: Verify that clients can write and that WAL is archived
  ansible.builtin.import_playbook: prove.yml
  vars: {playbook_is_imported: true}

- name: Update the exporters and Prometheus, including their certificates
  ansible.builtin.import_playbook: internal/prometheus.yml

- name: Hand the read replicas back to the autoscaler
  ansible.builtin.import_playbook: internal/release_replicas.yml

- name: Finish the run
  ansible.builtin.import_playbook: internal/finish.yml
