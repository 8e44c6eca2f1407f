---
app_host__packages:
  - "postgresql-client-{{ app_host_postgres_version }}"
  - "postgresql-{{ app_host_postgres_version }}"
  - python3-psycopg
# Debian ships pgbench in the server package, but this host must not run a server.
app_host__masks:
  - {path: /etc/systemd/system/postgresql.service, link: /dev/null}
  - {path: /etc/systemd/system/postgresql@.service, link: /dev/null}
  - {path: /etc/postgresql-common, state: directory}
  - {path: /etc/postgresql-common/createcluster.conf, content: "create_main_cluster = false\n"}
