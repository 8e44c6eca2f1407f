---
- name: Mask the server that comes with pgbench, and set the TCP retransmission limit
  primacy.primacy.file_set:
    entries: "{{ app_host__masks + [app_host__sysctl] }}"
  notify: Apply the TCP retransmission limit

- name: Install psql, pgbench and psycopg
  ansible.builtin.apt:
    name: "{{ app_host__packages }}"
    install_recommends: false
    cache_valid_time: "{{ primacy__apt_lists_s }}"
    lock_timeout: 900 # tasks/begin.yml may still hold the lock
  when: app_host__packages is not subset(primacy__found_packages)
