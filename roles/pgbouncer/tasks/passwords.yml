---
# site.yml may not have moved this host to auth_query yet.
- name: Look up PgBouncer's version, and whether it has a copy of the secrets
  primacy.primacy.host_program:
    name: read_pgbouncer
    arguments: {directory: "{{ pgbouncer__folder }}"}
  register: pgbouncer__installed
  changed_when: false
  check_mode: false

- name: Refuse password rotation with a PgBouncer that keeps a copy of the secrets
  ansible.builtin.fail:
    msg: >-
      RotationRefused: a role has rotate_days, but PgBouncer {{ pgbouncer__installed.result.version }} would not learn its new
      passwords. HINT: use Debian 13, which has PgBouncer 1.24, or pgpool-II, or set rotate_days to 0
      (docs/how-to/rotation.md).
  when: not pgbouncer__has_auth_dbname and primacy_rotated_roles | length > 0

# A new cluster may have no primary yet; playbooks/pool_passwords.yml runs this again.
- name: Create the role and the function for auth_query on the primary
  primacy.primacy.host_program:
    name: pgbouncer_auth
    arguments:
      socket: /run/postgresql
      port: "{{ postgresql_port }}"
      password: "{{ pgbouncer__password }}"
      dry: "{{ ansible_check_mode }}"
  loop: "{{ groups['db'] | intersect(groups['apply_reached'] | default(groups['up'] | default(groups['db']))) | sort }}"
  delegate_to: "{{ item }}"
  run_once: true
  register: pgbouncer__nodes
  failed_when: false # the next task reports it, without the secrets
  check_mode: false
  no_log: true

- name: Check that the function exists
  ansible.builtin.assert:
    that: pgbouncer__failed | length == 0 and (pgbouncer__primaries | length > 0 or not pgbouncer__needs_primary | default(false))
    quiet: true
    fail_msg: >-
      {{ 'AuthQueryRefused: the role primacy_pgbouncer or its function cannot be created: ' ~ pgbouncer__failed[0].msg
      if pgbouncer__failed else 'PrimaryMissing: no node is primary' }}. PgBouncer was not changed. HINT: repeat
      the command when `primacy status` shows a primary that accepts writes.
  run_once: true
  vars:
    pgbouncer__failed: "{{ pgbouncer__nodes.results | rejectattr('result', 'defined') | list }}"

# PgBouncer notices by itself when this file changes.
- name: Write PgBouncer's auth_file
  primacy.primacy.file_set:
    entries: >-
      {{ [pgbouncer__directory] + (pgbouncer__auth_user if pgbouncer__has_auth_dbname else [])
      + (pgbouncer__userlist if not pgbouncer__has_auth_dbname or pgbouncer__installed.result.has_userlist else []) }}
  no_log: true
  register: pgbouncer__auth_written
