---
# Earlier releases split every role's reads. Such a pooler continues to do so until pgpool_split_roles is set.
# Takes pgpool__root, the directory that holds pgpool's files, and pgpool__peers, the hosts that a new pooler follows.
- name: Find out how the installed pgpool splits reads
  when: pgpool_split_roles is none and pgpool_readers | length > 0
  block:
    - name: Read the installed pgpool.conf
      ansible.builtin.command: &read
        argv: [sh, -c, 'test ! -e "$0" || cat "$0"', "{{ pgpool__root }}{{ pgpool__folder }}/pgpool.conf"]
      register: pgpool__installed
      changed_when: false
      check_mode: false

    # They may be outside this run's --limit.
    - name: Read the other poolers' pgpool.conf, if this pooler is new
      ansible.builtin.command: *read
      loop: "{{ pgpool__peers }}"
      delegate_to: "{{ item }}"
      ignore_unreachable: true
      any_errors_fatal: false # it would override ignore_unreachable
      register: pgpool__installed_elsewhere
      changed_when: false
      check_mode: false
      when: pgpool__installed.stdout == ''

- name: Warn that every role's reads are still split
  ansible.builtin.debug:
    msg: >-
      ReadSplittingKept: pgpool still sends every role's reads to a standby, as the release that installed it did. Writes after a failed
      SELECT in the same transaction can therefore commit. HINT: set pgpool_split_roles to the roles that only read, to [] for none, or to
      [all] (docs/how-to/pooling.md).
  when: pgpool__keeps_splitting

- name: Report readers that get no reads
  ansible.builtin.debug:
    msg: >-
      ReadsStayOnThePrimary: pgpool sends every statement to the primary, which keeps transactions atomic. HINT: list the roles that only
      read in pgpool_split_roles (docs/how-to/pooling.md), or set pgpool_readers: [] to end this message.
  when: pgpool_readers | length > pgpool__used_readers | length
