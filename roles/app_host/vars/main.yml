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
app_host__problem: "{{ app_host__answer.result.problem | default(app_host__answer.msg) }}"
