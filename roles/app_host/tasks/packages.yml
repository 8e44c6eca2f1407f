---
- name: Mask the server that comes with pgbench
  file_set:
    entries: "{{ app_host__masks }}"

- name: Install psql, pgbench and psycopg
  ansible.builtin.apt:
    name: "{{ app_host__packages }}"
    install_recommends: false
    lock_timeout: 900 # tasks/begin.yml may still hold the lock
  when: app_host__packages is not subset(primacy__found_packages)
