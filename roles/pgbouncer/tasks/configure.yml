---
- name: Install the CA certificate, the host certificate and its key
  primacy.primacy.file_set:
    entries: "{{ pgbouncer__certificates }}"
  no_log: true
  register: pgbouncer__delivered
  # Check mode issues no certificates, so there may be none to install.
  when: not ansible_check_mode or (primacy_secrets_dir ~ '/poolers/' ~ inventory_hostname ~ '.crt') is file
  notify: Reload or restart PgBouncer

- name: Write the PgBouncer configuration and unit, and start it
  primacy.primacy.file_set:
    entries: "{{ [pgbouncer__mask] + pgbouncer__files + (pgbouncer__no_userlist if pgbouncer__has_auth_dbname else []) }}"
    units: [{name: primacy-pgbouncer.service}]
  vars:
    pgbouncer__no_userlist: [{path: "{{ pgbouncer__folder }}/userlist.txt", state: absent}]
  register: pgbouncer__written
  notify: Reload or restart PgBouncer
