---
# pgpool-II as a container image, in front of Amazon RDS, Aurora, any PostgreSQL that others keep available, or a cluster of
# ours (docs/how-to/pgpool-for-rds.md). Takes the settings of pgpool_rds.yml, touches no host, and writes the folder that the image is
# built from.
- name: Write what the image is built from
  hosts: localhost
  any_errors_fatal: true
  gather_facts: false
  vars:
    primacy_pool_hosts: ["{{ pgpool_container_name }}"]
    primacy_hosts: [{name: "{{ pgpool_container_name }}", address: "{{ pgpool_container_name }}"}]
    primacy_members: []
    primacy_endpoints: []
    primacy_pooler: pgpool
    pgpool_connections: "{{ pgpool_server_connections | default(100) }}"
  tasks:
    - name: Is it said where the database is, and where clients find pgpool?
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
          '{{ pgpool_server_ca | default('') }}'. Expected are the name that clients connect to, the writer's name, a list of
          `host` and `weight`, and the file of the authority that signed the databases' certificates. Nothing was written.
          HINT: docs/how-to/pgpool-for-rds.md has an example.

    - name: Make the authority and the certificate
      ansible.builtin.include_role:
        name: cluster_secrets
        tasks_from: poolers

    - name: Write the folder
      ansible.builtin.include_role:
        name: pgpool
        tasks_from: image
