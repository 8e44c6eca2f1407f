---
# Connects from a database node as an application host would, in a cluster without one. Takes app_host__check: host, port, in_recovery (a
# list of the right answers, t or f), and wait_s.
- name: "Connect as the application to {{ app_host__check.host }}"
  ansible.builtin.command:
    argv: [sh, -c, 'IFS= read -r PGPASSWORD; export PGPASSWORD; exec psql -XAtwc "select pg_is_in_recovery()"']
    stdin: "{{ lookup('ansible.builtin.file', primacy_secrets_dir ~ '/passwords/app') }}"
    expand_argument_vars: false
  environment:
    PGHOST: "{{ app_host__check.host }}"
    PGPORT: "{{ app_host__check.port }}"
    PGDATABASE: "{{ primacy_app_database }}"
    PGUSER: "{{ primacy_app_user }}"
    PGSSLMODE: verify-full
    PGSSLROOTCERT: "{{ app_host__ca_on_nodes }}"
    PGGSSENCMODE: disable
    PGCONNECT_TIMEOUT: "2"
  register: app_host__answer
  changed_when: false
  failed_when: false
  until: app_host__is_reached or app_host__answer.attempts >= app_host__check.wait_s | int // 2
  retries: "{{ app_host__check.wait_s | int }}"
  delay: 2
  no_log: true

- name: Verify that the right server answered
  ansible.builtin.assert:
    that: app_host__is_reached
    quiet: true
    fail_msg: >-
      EndpointUnreachable: {{ inventory_hostname }} connected to {{ app_host__check.host }}:{{ app_host__check.port }} as
      {{ primacy_app_user }}, and pg_is_in_recovery() is '{{ app_host__answer.stdout | default('') }}'; expected
      {{ app_host__check.in_recovery | join(' or ') }}. {{ app_host__answer.stderr | default('') }} HINT: run
      `primacy doctor --node {{ inventory_hostname }}`.
