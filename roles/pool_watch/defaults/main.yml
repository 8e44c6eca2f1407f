---
pool_watch_pooler: "{{ primacy_pooler }}"
pool_watch_clients_port: "{{ primacy_pool_port }}"
pool_watch_writer: "{{ primacy_vip_writer }}"
pool_watch_readers: "{{ primacy_endpoints | selectattr('name', 'equalto', 'reader') | map(attribute='vip') | list }}"
pool_watch_password_file: "{{ primacy_secrets_dir ~ '/passwords/pool-watch' if primacy_pool_watch_roles else '' }}"
pool_watch_port: "{{ postgresql_port }}"
