---
# Runs on all nodes, after objects.yml. `failoverctl doctor` compares the declared logins with these digests of their salted verifiers.
- name: Read the digests of the declared logins
  primacy.primacy.host_program:
    name: login_digests
    arguments: {port: "{{ postgresql_port | int }}", names: "{{ postgresql__logins }}"}
  vars:
    postgresql__logins: >-
      {{ postgresql__all_roles | primacy.primacy.roles_declared | selectattr('password_file') | rejectattr('rotate_days')
      | map(attribute='name') | list if postgresql__has_objects else [] }}
  register: postgresql__digests
  check_mode: false
  run_once: true
  delegate_to: "{{ groups['prove_primary'][0] }}"

- name: Record the digests
  primacy.primacy.file_set:
    entries:
      - {path: /etc/primacy/logins.json, content: "{{ postgresql__digests.result | to_nice_json }}\n", mode: "0600"}
