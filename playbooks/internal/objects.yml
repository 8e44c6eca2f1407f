---
# Runs on the group prove_primary.
- name: Create the declared roles, databases and extensions on the primary
  hosts: "{{ 'prove_primary' | primacy.primacy.existing(groups) | primacy.primacy.if_due }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  environment: {PGOPTIONS: "{{ {} | primacy.primacy.session_options }}"}
  module_defaults:
    group/community.postgresql.all:
      login_user: postgres
      login_unix_socket: /run/postgresql
  roles:
    - role: primacy # for its settings
  tasks:
    - name: Look for a migration into this cluster
      primacy.primacy.host_program:
        name: has_migration
        arguments: {port: "{{ postgresql_port | int }}"}
      register: prove_migrating
      check_mode: false

    - name: Record the migration for the later plays
      ansible.builtin.set_fact:
        prove_migration: {rowcount: "{{ (prove_migrating.result or primacy_source is truthy) | int }}"}

    - name: Report that a migration owns the roles and databases
      ansible.builtin.debug:
        msg: >-
          A migration into this cluster has not ended, so the declared roles, databases and extensions are left as they are. HINT: repeat
          the command after `primacy migrate finish` or `abort`.
      when: prove_migration.rowcount > 0

    - name: Create the declared objects
      ansible.builtin.include_role:
        name: postgresql
        tasks_from: objects
      when: prove_migration.rowcount == 0 and not primacy_is_standby

    # In a standby cluster, the writer's inventory decides that.
    - name: Look up the roles that cannot log in
      primacy.primacy.host_program:
        name: locked_out_roles
        arguments: {port: "{{ postgresql_port | int }}"}
      register: prove_locked_out
      check_mode: false
      when: primacy_has_secrets_manager

    - name: Publish the application roles' logins
      ansible.builtin.include_role:
        name: cluster_secrets
        tasks_from: publish
      vars:
        cluster_secrets__has_passwords: "{{ prove_migration.rowcount == 0 }}"
        cluster_secrets__locked_out: "{{ prove_locked_out.result | default([]) }}"
      when: primacy_has_secrets_manager and not primacy_builds_next_generation # its roles have yet to be copied

    - name: Create the monitor's role
      ansible.builtin.include_role:
        name: monitor
        tasks_from: role

- name: Stop if a host was lost
  ansible.builtin.import_playbook: stop_if_lost.yml
