---
pgbouncer__folder: /etc/primacy/pgbouncer
pgbouncer__run: /run/primacy-pgbouncer
pgbouncer__packages: [pgbouncer, nftables, python3-psycopg]
pgbouncer__mask: {path: /etc/systemd/system/pgbouncer.service, link: /dev/null}
# pgbouncer.ini cannot express other database names.
pgbouncer__reader_databases: "{{ pgbouncer_databases | select('match', '^[A-Za-z0-9_.-]+$') if pgbouncer_reader else [] }}"
# One pool per database, and a second one through the reader; both may connect to the same server.
pgbouncer__pool_size: >-
  {{ primacy_pool_connections
  | primacy.primacy.pool_children(pgbouncer_poolers, pgbouncer_databases | length * (2 if pgbouncer_reader else 1)) }}
# Debian 12 has 1.18, which would run auth_query in each client's database. It gets a copy of the secrets instead.
pgbouncer__has_auth_dbname: "{{ pgbouncer__installed.result.version | default('1.20', true) is version('1.20', '>=') }}"
pgbouncer__password_file: "{{ primacy_secrets_dir }}/passwords/pgbouncer-auth"
# The lookup creates the file on first use, which check mode must not.
pgbouncer__password: >-
  {{ '' if ansible_check_mode and pgbouncer__password_file is not file
  else lookup('ansible.builtin.password', pgbouncer__password_file, length=32, chars=['ascii_letters', 'digits']) }}
pgbouncer__answers: "{{ pgbouncer__nodes.results | map(attribute='result') | list }}"
# A standby cluster has the secrets too.
pgbouncer__primaries: "{{ pgbouncer__answers | selectattr('userlist' if primacy_is_standby | default(false) else 'is_primary') | list }}"
pgbouncer__auth_user:
  - path: "{{ pgbouncer__folder }}/auth_user.txt"
    content: "\"primacy_pgbouncer\" \"{{ pgbouncer__password }}\"\n"
    group: pgbouncer
    mode: "0640"
pgbouncer__userlist:
  - path: "{{ pgbouncer__folder }}/userlist.txt"
    content: "{{ pgbouncer__primaries | map(attribute='userlist') | first | default('') }}"
    keep: "{{ pgbouncer__primaries | length == 0 }}"
    group: pgbouncer
    mode: "0640"
pgbouncer__directory: {path: "{{ pgbouncer__folder }}", state: directory, group: pgbouncer, mode: "0750"}
pgbouncer__hba_file:
  path: "{{ pgbouncer__folder }}/hba.conf"
  content: "{{ lookup('primacy.primacy.template', 'hba.conf.j2') }}"
  group: pgbouncer
  mode: "0640"
pgbouncer__files:
  - "{{ pgbouncer__directory }}"
  - "{{ pgbouncer__hba_file }}"
  - path: "{{ pgbouncer__folder }}/pgbouncer.ini"
    content: "{{ lookup('primacy.primacy.template', 'pgbouncer.ini.j2') }}"
    group: pgbouncer
    mode: "0640"
  - path: "{{ pgbouncer__folder }}/metadata.nft"
    content: "{{ lookup('primacy.primacy.template', role_path ~ '/../pool_watch/templates/metadata.nft.j2',
      template_vars={'pool_watch__pooler': 'pgbouncer'}) }}"
  - path: /etc/systemd/system/primacy-pgbouncer.service
    content: "{{ lookup('primacy.primacy.template', 'primacy-pgbouncer.service.j2') }}"
pgbouncer__certificates:
  - path: "{{ pgbouncer__folder }}/ca.crt"
    content: "{{ lookup('ansible.builtin.file', primacy_secrets_dir ~ '/ca.crt') }}\n"
  - path: "{{ pgbouncer__folder }}/node.crt"
    content: "{{ lookup('ansible.builtin.file', primacy_secrets_dir ~ '/poolers/' ~ inventory_hostname ~ '.crt') }}\n"
  - path: "{{ pgbouncer__folder }}/node.key"
    private_key: "{{ lookup('ansible.builtin.file', primacy_secrets_dir ~ '/poolers/' ~ inventory_hostname ~ '.key') }}"
    owner: pgbouncer
    group: pgbouncer
    mode: "0600"
