---
# Takes pgpool__watch_tasks, the task file of the role pool_watch to run.
- name: Set up the pool watch for pgpool
  ansible.builtin.include_role:
    name: pool_watch
    tasks_from: "{{ pgpool__watch_tasks }}"
  vars:
    pool_watch_pooler: pgpool
    pool_watch_clients_port: "{{ pgpool_port }}"
    pool_watch_writer: "{{ pgpool_writer }}"
    pool_watch_readers: "{{ pgpool__readers }}"
    pool_watch_port: "{{ pgpool_postgres_port }}"
