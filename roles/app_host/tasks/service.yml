---
- name: Install the CA certificate, the password file and a service per endpoint
  primacy.primacy.file_set:
    entries:
      - {path: /etc/primacy, state: directory}
      - path: /etc/primacy/ca.crt
        content: "{{ lookup('ansible.builtin.file', primacy_secrets_dir ~ '/ca.crt') }}\n"
      - path: /etc/primacy/app.pgpass
        content: "{{ lookup('primacy.primacy.template', 'app.pgpass.j2') }}"
        mode: "0600"
      - path: /etc/postgresql-common/pg_service.conf
        content: "{{ lookup('primacy.primacy.template', 'pg_service.conf.j2') }}"
  no_log: true
  register: app_host__logins
