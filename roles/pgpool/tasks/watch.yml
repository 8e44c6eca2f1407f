---
# Takes pgpool__watch_tasks, the task file of the role pool_watch to run.
- name: Set up the pool watch for pgpool
  ansible.builtin.include_role:
    name: pool_watch
    tasks_from: "{{ pgpool__watch_tasks }}"
  vars:
    pool_watch__pooler: pgpool
    pool_watch__writer: "{{ pgpool_writer }}"
    pool_watch__readers: "{{ pgpool__readers }}"
