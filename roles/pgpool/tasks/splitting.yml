---
# Changes nothing. Earlier releases split every role's reads. Ending that restarts pgpool, so the inventory must choose.
# Takes pgpool__root, the directory that holds pgpool's files, unless that is the host's own.
- name: Refuse a pooler that splits every role's reads unasked
  when: pgpool_split_roles is none and pgpool_readers | length > 0
  block:
    - name: Read the installed pgpool.conf
      ansible.builtin.command:
        argv: [sh, -c, 'test ! -e "$0" || cat "$0"', "{{ pgpool__root | default('') }}{{ pgpool__folder }}/pgpool.conf"]
      register: pgpool__installed
      changed_when: false
      check_mode: false

    - name: Check that it does not split every role's reads
      ansible.builtin.assert:
        that: not pgpool__installed.stdout | default('') | primacy.primacy.pgpool_splits_by_default
        quiet: true
        fail_msg: >-
          ReadSplittingKept: pgpool on {{ inventory_hostname }} sends every role's reads to a standby, as the release that installed it
          did. Writes after a failed SELECT in the same transaction can therefore commit. It was not changed. HINT: set
          pgpool_split_roles to [] to end that, to the roles that only read, or to [all] to keep it (docs/how-to/pooling.md). With each of
          them, `primacy apply` restarts pgpool, which ends its sessions.
      any_errors_fatal: true
