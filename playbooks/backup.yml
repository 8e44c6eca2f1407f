---
# Switches the backups of a running cluster on, or off, as primacy_backup says. PostgreSQL must restart for it: the standbys do, one
# after the other, then the primary hands over. Refuses a cluster that is not whole. Begun anew, it goes on with what is left.
#   ansible-playbook playbooks/backup.yml -i inventory/NAME
- name: Learn what the region says
  ansible.builtin.import_playbook: internal/discover.yml

- name: Refuse a cluster that is not whole
  ansible.builtin.import_playbook: internal/require_healthy.yml

- name: Refuse an outage that nobody accepted
  hosts: db:&up
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Is there another node that can take over meanwhile?
      ansible.builtin.assert:
        that: groups['db'] | length > 1 or backup_without_standby | default(false) | bool
        quiet: true
        fail_msg: >-
          NoStandby: {{ inventory_hostname }} is the only node; nobody serves while its PostgreSQL restarts. Nothing was changed.
          HINT: add a node (primacy_node_count), or accept some seconds with -e backup_without_standby=true.

- name: Make the bucket, and the nodes' rights to it
  ansible.builtin.import_playbook: provision.yml

- name: Set up the machines
  ansible.builtin.import_playbook: hosts.yml

- name: Learn whose PostgreSQL must restart
  hosts: db:&up
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Learn it
      ansible.builtin.include_role:
        name: backup
        tasks_from: due

    - name: Group the nodes that need a restart
      ansible.builtin.group_by:
        key: backup_{{ 'due' if backup__due.stdout == 't' else 'current' }}
      changed_when: false

- name: Restart PostgreSQL
  ansible.builtin.import_playbook: internal/rolling.yml
  vars:
    rolling_hosts: backup_due
    rolling_role: backup
    rolling_tasks: restart

- name: Verify that clients can write, and that WAL arrives in the bucket
  ansible.builtin.import_playbook: prove.yml
