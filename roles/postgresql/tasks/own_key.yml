---
# For playbooks that upgrade only the agent. Up to release 0.1.1, PostgreSQL used the agent's key.
- name: Install PostgreSQL's certificate
  ansible.builtin.import_tasks: certificates.yml

- name: Point postgresql.conf at PostgreSQL's own certificate and key
  ansible.builtin.replace:
    path: "{{ postgresql__config_dir }}/postgresql.conf"
    regexp: ^(ssl_(?:cert|key)_file = '/etc/primacy/tls/)node\.
    replace: \1server.
  notify: Reload PostgreSQL if it is running
