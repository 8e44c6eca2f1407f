---
# Runs on the primary. Within a minute, PostgreSQL retries the segments that it could not archive before the stanza existed.
- name: Create the stanza and verify that WAL reaches the bucket
  primacy.primacy.host_program:
    name: prepare_backups
    arguments: {port: "{{ postgresql_port | int }}", dry: "{{ ansible_check_mode }}"}
  register: backup__prepared
  changed_when: backup__prepared.result.changed | default(false) and not ansible_check_mode
  check_mode: false
  until: backup__prepared is succeeded
  retries: 3
  delay: 5

- name: Report that archiving needs a restart
  ansible.builtin.debug:
    msg: >-
      There are no backups yet: archiving starts only after a PostgreSQL restart. HINT: `primacy backup enable` restarts
      the nodes one at a time.
  when: not backup__prepared.result.archives
