---
# Installs pgpool-II on the hosts of the group `pool`, in front of Amazon RDS, Aurora or any other highly available PostgreSQL. It needs
# no Primacy cluster and does not change the databases (docs/how-to/pgpool-for-rds.md).
- name: Check the values
  ansible.builtin.import_playbook: internal/check_values.yml

- name: Issue the pooler certificates
  hosts: localhost
  any_errors_fatal: true
  gather_facts: false
  vars: &elsewhere
    primacy_pool_hosts: "{{ groups['pool'] | default([]) | sort }}"
    primacy_hosts: >-
      {%- set hosts = [] -%}
      {%- for name in groups['pool'] | default([]) | sort -%}
      {{- hosts.append({'name': name, 'address': hostvars[name].ansible_host | default(name)}) -}}
      {%- endfor -%}
      {{ hosts }}
    primacy_members: []
    primacy_endpoints: []
    primacy_pooler: pgpool
    primacy_pool_connections: "{{ pgpool_server_connections | default(100) }}"
  tasks:
    - name: Check that the database and the pooler hosts are named
      ansible.builtin.assert:
        that:
          - primacy_pool_hosts | length > 0
          - (pgpool_writer | default('') | length) > 0
          - pgpool_readers | default([]) | rejectattr('host', 'defined') | length == 0
          - (pgpool_server_ca | default('')) is file
        quiet: true
        fail_msg: >-
          DatabaseNotNamed: the group pool has {{ primacy_pool_hosts | length }} hosts, pgpool_writer is
          '{{ pgpool_writer | default('') }}', pgpool_readers {{ pgpool_readers | default([]) }}, pgpool_server_ca
          '{{ pgpool_server_ca | default('') }}'. Expected at least one host, the writer's host name, a list of `host` and `weight`, and
          the CA file for the database servers' certificates. Nothing was changed. HINT: docs/how-to/pgpool-for-rds.md has an example.

    - name: Create the CA and the host certificates
      ansible.builtin.include_role:
        name: cluster_secrets
        tasks_from: poolers

- name: Set up pgpool
  hosts: pool
  any_errors_fatal: true
  become: true
  gather_facts: false
  vars: *elsewhere
  tasks:
    # A new instance has none.
    - name: Update the package lists
      ansible.builtin.apt:
        update_cache: true
      check_mode: false
      changed_when: false

    - name: Set up pgpool
      ansible.builtin.include_role:
        name: pgpool
      vars:
        pgpool__required: true

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

- name: Finish the run
  ansible.builtin.import_playbook: internal/finish.yml
