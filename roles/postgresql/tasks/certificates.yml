---
- name: Install the CA certificate, and PostgreSQL's certificate and key
  file_set:
    entries:
      - {path: /etc/primacy, state: directory}
      - {path: /etc/primacy/tls, state: directory, group: postgres, mode: "0750"}
      - path: /etc/primacy/tls/ca.crt
        content: "{{ lookup('ansible.builtin.file', primacy_secrets_dir ~ '/ca.crt') }}\n"
      - path: /etc/primacy/tls/server.crt
        content: "{{ lookup('ansible.builtin.file', primacy_secrets_dir ~ '/servers/' ~ inventory_hostname ~ '.crt') }}\n"
      - path: /etc/primacy/tls/server.key
        private_key: "{{ lookup('ansible.builtin.file', primacy_secrets_dir ~ '/servers/' ~ inventory_hostname ~ '.key') }}"
        owner: postgres
        group: postgres
        mode: "0600"
  no_log: true
  # Check mode issues no certificates, so there may be none to install.
  when: not ansible_check_mode or (primacy_secrets_dir ~ '/servers/' ~ inventory_hostname ~ '.crt') is file
  register: postgresql__certificates
  notify: Reload PostgreSQL if it is running

- name: Install the certificate and key for replication
  file_set:
    entries:
      - {path: /etc/primacy/tls/replication.crt, content: "{{ lookup('ansible.builtin.file', postgresql__replicator ~ '.crt') }}\n"}
      - path: /etc/primacy/tls/replication.key
        private_key: "{{ lookup('ansible.builtin.file', postgresql__replicator ~ '.key') }}"
        owner: postgres
        group: postgres
        mode: "0600"
  no_log: true
  register: postgresql__replicator_written
  when: primacy_replicates_by_certificate and (not ansible_check_mode or (postgresql__replicator ~ '.crt') is file)
  vars:
    postgresql__replicator: "{{ primacy_secrets_dir }}/replicators/{{ inventory_hostname }}"
