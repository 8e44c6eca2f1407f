---
- name: Install the CA certificate, the node certificate and its key
  file_set:
    entries:
      - {path: /etc/primacy, state: directory}
      - {path: /etc/primacy/tls, state: directory, group: postgres, mode: "0750"}
      - path: /etc/primacy/tls/ca.crt
        content: "{{ lookup('ansible.builtin.file', postgresql_secrets_dir ~ '/ca.crt') }}\n"
      - path: /etc/primacy/tls/node.crt
        content: "{{ lookup('ansible.builtin.file', postgresql_secrets_dir ~ '/nodes/' ~ inventory_hostname ~ '.crt') }}\n"
      - path: /etc/primacy/tls/node.key
        content: "{{ lookup('ansible.builtin.file', postgresql_secrets_dir ~ '/nodes/' ~ inventory_hostname ~ '.key') }}\n"
        owner: postgres
        group: postgres
        mode: "0600"
  no_log: true
  # Check mode issues no certificates, so there may be none to install.
  when: not ansible_check_mode or (postgresql_secrets_dir ~ '/nodes/' ~ inventory_hostname ~ '.crt') is file
  notify: Reload PostgreSQL if it is running

- name: Write the units for PostgreSQL and the data volume
  file_set:
    entries:
      - path: "/etc/systemd/system/{{ postgresql__mount_unit }}"
        content: "{{ lookup('ansible.builtin.template', 'data.mount.j2') }}"
      - path: /etc/systemd/system/primacy-postgresql.service
        content: "{{ lookup('ansible.builtin.template', 'primacy-postgresql.service.j2') }}"
  register: postgresql__units
