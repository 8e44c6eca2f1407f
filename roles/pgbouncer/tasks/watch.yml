---
- name: Set up the pool watch and verify PgBouncer
  ansible.builtin.include_role:
    name: pool_watch
  vars:
    pool_watch__pooler: pgbouncer
    pool_watch__writer: "{{ pgbouncer_writer }}"
    pool_watch__readers: "{{ [pgbouncer_reader] | select | list }}"
