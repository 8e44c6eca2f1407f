---
pgbouncer__folder: /etc/primacy/pgbouncer
pgbouncer__run: /run/primacy-pgbouncer
# pgbouncer.ini cannot express other database names.
pgbouncer__reader_databases: "{{ pgbouncer_databases | select('match', '^[A-Za-z0-9_.-]+$') if pgbouncer_reader else [] }}"
# One pool per database, and a second one through the reader; both may connect to the same server.
pgbouncer__pool_size: >-
  {{ pgbouncer_connections
  | primacy.primacy.pool_children(pgbouncer_poolers, pgbouncer_databases | length * (2 if pgbouncer_reader else 1)) }}
pgbouncer__files:
  - {path: "{{ pgbouncer__folder }}", state: directory, group: pgbouncer, mode: "0750"}
  # tasks/passwords.yml fills this file once there is a primary.
  - {path: "{{ pgbouncer__folder }}/userlist.txt", content: "", keep: true, group: pgbouncer, mode: "0640"}
  - path: "{{ pgbouncer__folder }}/pgbouncer.ini"
    content: "{{ lookup('ansible.builtin.template', 'pgbouncer.ini.j2') }}"
    group: pgbouncer
    mode: "0640"
  - path: /etc/systemd/system/primacy-pgbouncer.service
    content: "{{ lookup('ansible.builtin.template', 'primacy-pgbouncer.service.j2') }}"
pgbouncer__certificates:
  - path: "{{ pgbouncer__folder }}/ca.crt"
    content: "{{ lookup('ansible.builtin.file', pgbouncer_secrets_dir ~ '/ca.crt') }}\n"
  - path: "{{ pgbouncer__folder }}/node.crt"
    content: "{{ lookup('ansible.builtin.file', pgbouncer_secrets_dir ~ '/poolers/' ~ inventory_hostname ~ '.crt') }}\n"
  - path: "{{ pgbouncer__folder }}/node.key"
    content: "{{ lookup('ansible.builtin.file', pgbouncer_secrets_dir ~ '/poolers/' ~ inventory_hostname ~ '.key') }}\n"
    owner: pgbouncer
    group: pgbouncer
    mode: "0600"
