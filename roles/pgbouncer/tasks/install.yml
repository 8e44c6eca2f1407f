---
- name: Mask the distribution's unit
  primacy.primacy.file_set:
    entries: ["{{ pgbouncer__mask }}"]

- name: Install PgBouncer, nftables, and psycopg for the pool watch
  ansible.builtin.apt:
    name: "{{ pgbouncer__packages }}"
    install_recommends: false
    cache_valid_time: "{{ primacy__apt_lists_s }}"
  when: pgbouncer__packages is not subset(primacy__found_packages)

- name: Create the pgbouncer user
  ansible.builtin.user:
    name: pgbouncer
    system: true
    home: /nonexistent
    create_home: false
    shell: /usr/sbin/nologin
