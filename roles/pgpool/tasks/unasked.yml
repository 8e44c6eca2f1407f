---
# Changes nothing. Takes pgpool__root, the directory that holds pgpool's files, unless that is the host's own.
- name: Read the installed pgpool.conf
  primacy.primacy.host_program:
    name: read_pgpool
    arguments: {directory: "{{ pgpool__root | default('') }}{{ pgpool__folder }}"}
  register: pgpool__installed
  changed_when: false
  check_mode: false

- name: Refuse a pooler that splits every role's reads unasked
  ansible.builtin.assert:
    that: not pgpool__installed.result | default('') | primacy.primacy.pgpool_splits_by_default
    quiet: true
    fail_msg: >-
      ReadSplittingKept: pgpool on {{ inventory_hostname }} sends every role's reads to a standby, as the release that installed it
      did. Writes after a failed SELECT in the same transaction can therefore commit. It was not changed. HINT: set
      pgpool_split_roles to [] to end that, to the roles that only read, or to [all] to keep it (docs/how-to/pooling.md). With each of
      them, `primacy apply` restarts pgpool, which ends its sessions.
  any_errors_fatal: true
  when: pgpool__may_stop_splitting

- name: Refuse a pooler that would shrink unasked
  ansible.builtin.assert:
    that: pgpool__served | int <= pgpool_num_init_children | int
    quiet: true
    fail_msg: >-
      PoolsWouldShrink: pgpool on {{ inventory_hostname }} serves {{ pgpool__served }} clients at once, and would be restarted
      with {{ pgpool_num_init_children }}, because postgresql_settings lowers max_connections to {{ primacy_max_connections }}. It was
      not changed. HINT: set primacy_pool_connections: {{ primacy_pool_connections }} to accept that, which ends pgpool's sessions. Or
      set primacy_strict_inventory: false to keep the pools as they are.
  any_errors_fatal: true
  when: pgpool__root is not defined and pgpool__may_shrink
  vars:
    pgpool__served: "{{ pgpool__installed.result | default('') | regex_findall('(?m)^num_init_children = (.*)') | last | default(0) }}"
