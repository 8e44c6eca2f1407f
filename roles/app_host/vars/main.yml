---
app_host__packages:
  - "postgresql-client-{{ postgresql_version }}"
  - "postgresql-{{ postgresql_version }}"
  - python3-psycopg
# Debian ships pgbench in the server package, but this host must not run a server.
app_host__masks:
  - {path: /etc/systemd/system/postgresql.service, link: /dev/null}
  - {path: /etc/systemd/system/postgresql@.service, link: /dev/null}
  - {path: /etc/postgresql-common, state: directory}
  - {path: /etc/postgresql-common/createcluster.conf, content: "create_main_cluster = false\n"}
app_host__sysctl:
  path: /etc/sysctl.d/70-primacy-client.conf
  content: |
    # Written by Primacy; docs/how-to/connect.md says what it is for.
    -net.ipv4.tcp_retries2 = {{ app_host_tcp_retries2 }}
app_host__ca_on_nodes: /etc/primacy/tls/ca.crt
# A node need not be in primacy_client_cidrs. A refusal by pg_hba.conf still comes from a server with the cluster's certificate.
app_host__is_reached: >-
  {{ app_host__answer.stdout | default('') in app_host__check.in_recovery or 'pg_hba.conf' in app_host__answer.stderr | default('') }}
