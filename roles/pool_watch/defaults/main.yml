---
pool_watch_password_file: "{{ primacy_secrets_dir ~ '/passwords/pool-watch' if primacy_pool_watch_roles else '' }}"
