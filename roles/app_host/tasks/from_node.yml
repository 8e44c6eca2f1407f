---
# Connects from a database node as an application host would, in a cluster without one. Takes app_host__check: host, port, in_recovery (a
# list of the right answers, t or f), and wait_s.
- name: "Connect as the application to {{ app_host__check.host }}"
  primacy.primacy.host_program:
    name: log_in
    arguments:
      connection:
        host: "{{ app_host__check.host }}"
        port: "{{ app_host__check.port }}"
        dbname: "{{ primacy_app_database }}"
        user: "{{ primacy_app_user }}"
        sslmode: verify-full
        sslrootcert: "{{ app_host__ca_on_nodes }}"
        gssencmode: disable
        connect_timeout: 2
      password: "{{ lookup('ansible.builtin.file', primacy_secrets_dir ~ '/passwords/app') }}"
      in_recovery: "{{ app_host__check.in_recovery }}"
      # A node need not be in primacy_client_cidrs. A refusal by pg_hba.conf still comes from a server with the cluster's certificate.
      may_be_refused: true
      timeout_s: "{{ app_host__check.wait_s | int }}"
  register: app_host__answer
  failed_when: false
  no_log: true

- name: Verify that the right server answered
  ansible.builtin.assert:
    that: app_host__problem == ''
    quiet: true
    fail_msg: >-
      EndpointUnreachable: {{ inventory_hostname }} tried {{ app_host__check.host }}:{{ app_host__check.port }} as
      {{ primacy_app_user }}: {{ app_host__problem }}. HINT: run `primacy doctor --node {{ inventory_hostname }}`.
