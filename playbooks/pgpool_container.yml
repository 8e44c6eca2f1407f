---
# Writes the build context of a pgpool-II container image for Amazon RDS, Aurora, a Primacy cluster or any other highly available
# PostgreSQL. It takes the settings of pgpool_rds.yml and touches no host (docs/how-to/pgpool-for-rds.md).
- name: Check the values
  ansible.builtin.import_playbook: internal/check_values.yml

- name: Prepare the container image
  hosts: localhost
  any_errors_fatal: true
  gather_facts: false
  vars:
    primacy_pool_hosts: ["{{ pgpool_container_name }}"]
    primacy_hosts: [{name: "{{ pgpool_container_name }}", address: "{{ pgpool_container_name }}"}]
    primacy_members: []
    primacy_endpoints: []
    primacy_pooler: pgpool
    primacy_pool_connections: "{{ pgpool_server_connections | default(100) }}"
  tasks:
    - name: Check that the database and the container are named
      ansible.builtin.assert:
        that:
          - (pgpool_container_name | default('') | length) > 0
          - (pgpool_writer | default('') | length) > 0
          - pgpool_readers | default([]) | rejectattr('host', 'defined') | length == 0
          - (pgpool_server_ca | default('')) is file
        quiet: true
        fail_msg: >-
          DatabaseNotNamed: pgpool_container_name is '{{ pgpool_container_name | default('') }}', pgpool_writer
          '{{ pgpool_writer | default('') }}', pgpool_readers {{ pgpool_readers | default([]) }}, pgpool_server_ca
          '{{ pgpool_server_ca | default('') }}'. Expected the host name that clients connect to, the writer's host name, a list of `host`
          and `weight`, and the CA file for the database servers' certificates. Nothing was written. HINT: docs/how-to/pgpool-for-rds.md
          has an example.

    - name: Create the CA and the certificate
      ansible.builtin.include_role:
        name: cluster_secrets
        tasks_from: poolers

    - name: Write the build context
      ansible.builtin.include_role:
        name: pgpool
        tasks_from: image

- name: Finish the run
  ansible.builtin.import_playbook: internal/finish.yml
