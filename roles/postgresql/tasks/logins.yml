---
# Runs on all nodes, after objects.yml. `failoverctl doctor` compares the declared logins with these digests of their salted verifiers.
- name: Read the digests of the declared logins
  community.postgresql.postgresql_query:
    login_db: postgres
    login_user: postgres
    login_unix_socket: /run/postgresql
    login_port: "{{ postgresql_port }}"
    query: >-
      SELECT coalesce(jsonb_object_agg(rolname, encode(sha256(convert_to(rolpassword, 'UTF8')), 'hex')), '{}') AS digests
      FROM pg_authid WHERE rolpassword IS NOT NULL AND rolcanlogin
      AND to_jsonb(rolname) <@ convert_from(decode('{{ postgresql__logins | to_json | b64encode }}', 'base64'), 'UTF8')::jsonb
  environment: {PGOPTIONS: "{{ {} | primacy.primacy.session_options }}"}
  vars:
    postgresql__logins: >-
      {{ postgresql__all_roles | primacy.primacy.roles_declared | selectattr('password_file') | rejectattr('rotate_days')
      | map(attribute='name') | list if postgresql__has_objects else [] }}
  register: postgresql__digests
  changed_when: false
  run_once: true
  delegate_to: "{{ groups['prove_primary'][0] }}"

- name: Record the digests
  file_set:
    entries:
      - {path: /etc/primacy/logins.json, content: "{{ postgresql__digests.query_result[0].digests | to_nice_json }}\n", mode: "0600"}
