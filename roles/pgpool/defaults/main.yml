---
# The writer and reader virtual IPs. The agents decide which nodes they route to.
pgpool_writer: "{{ primacy_endpoints | selectattr('name', 'equalto', 'writer') | map(attribute='vip') | first }}"
pgpool_readers: "{{ primacy_endpoints | selectattr('name', 'equalto', 'reader') | list }}"
# Roles whose reads go to the readers. A failed read does not abort their transactions.
# Unset: none, but a pooler that already splits every role's reads is refused (tasks/unasked.yml).
pgpool_split_roles: null
# The writer's share of the reads.
pgpool_writer_weight: "{{ 0 if pgpool_readers else 1 }}"
# The CA that signed the servers' certificates.
pgpool_server_ca: "{{ primacy_secrets_dir }}/ca.crt"
pgpool_poolers: "{{ primacy_pool_hosts | length }}"
pgpool_max_pool: 1
pgpool_num_init_children: >-
  {{ primacy_pool_connections | primacy.primacy.pool_children(pgpool_poolers, 1 + pgpool__used_readers | length, pgpool_max_pool) }}
pgpool_waiting_clients: 1000
pgpool_cached_for_s: 0
pgpool_never_cached: []
pgpool_settings: {}
# Statements that match one of these regular expressions always go to the writer. Add views that write.
pgpool_writer_patterns: [txid_current, pg_current_xact_id, regclass]
# Directory in which playbooks/pgpool_container.yml writes the build context.
pgpool_image_dir: "{{ inventory_dir }}/pgpool-image"
