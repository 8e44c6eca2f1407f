---
# The writer and reader virtual IPs. The agents decide which nodes they route to.
pgbouncer_writer: "{{ primacy_endpoints | selectattr('name', 'equalto', 'writer') | map(attribute='vip') | first }}"
pgbouncer_reader: "{{ primacy_endpoints | selectattr('name', 'equalto', 'reader') | map(attribute='vip') | first | default('') }}"
pgbouncer_poolers: "{{ primacy_pool_hosts | length }}"
pgbouncer_databases: "{{ postgresql_databases | default([], true) | map(attribute='name') | list or [primacy_app_database] }}"
pgbouncer_max_clients: 1000
pgbouncer_settings: {}
