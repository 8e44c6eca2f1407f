---
pgbouncer_port: "{{ primacy_pool_port }}"
pgbouncer_secrets_dir: "{{ primacy_secrets_dir }}"
# The writer and reader virtual IPs. The agents decide which nodes they route to.
pgbouncer_writer: "{{ primacy_endpoints | selectattr('name', 'equalto', 'writer') | map(attribute='vip') | first }}"
pgbouncer_reader: "{{ primacy_endpoints | selectattr('name', 'equalto', 'reader') | map(attribute='vip') | first | default('') }}"
pgbouncer_postgres_port: "{{ postgresql_port | default(5432) }}"
# Networks that clients may connect from, as in pg_hba.conf.
pgbouncer_client_cidrs: "{{ postgresql_client_cidrs | default(primacy_client_cidrs) }}"
pgbouncer_poolers: "{{ primacy_pool_hosts | length }}"
pgbouncer_connections: "{{ primacy_pool_connections }}"
pgbouncer_databases: "{{ postgresql_databases | default([{'name': primacy_app_database}], true) | map(attribute='name') }}"
pgbouncer_pool_mode: session
pgbouncer_max_clients: 1000
pgbouncer_settings: {}
