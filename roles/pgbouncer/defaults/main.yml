---
pgbouncer_port: "{{ primacy_pool_port }}"
pgbouncer_secrets_dir: "{{ primacy_secrets_dir }}"
# The writer and reader virtual IPs. The agents decide which nodes they route to.
pgbouncer_writer: "{{ primacy_endpoints | selectattr('name', 'equalto', 'writer') | map(attribute='vip') | first }}"
pgbouncer_reader: "{{ primacy_endpoints | selectattr('name', 'equalto', 'reader') | map(attribute='vip') | first | default('') }}"
pgbouncer_postgres_port: "{{ postgresql_port }}"
# Networks that clients may connect from, as in pg_hba.conf.
pgbouncer_client_cidrs: "{{ postgresql_client_cidrs }}"
pgbouncer_poolers: "{{ primacy_pool_hosts | length }}"
pgbouncer_connections: "{{ primacy_pool_connections }}"
pgbouncer_databases: "{{ postgresql_databases | default([], true) | map(attribute='name') | list or [primacy_app_database] }}"
pgbouncer_max_clients: 1000
pgbouncer_settings: {}
