---
# Takes primacy_role_secrets, the contents of userlist.txt.
- name: Write the roles' SCRAM secrets
  file_set:
    entries:
      - path: "{{ pgbouncer__folder }}/userlist.txt"
        content: "{{ primacy_role_secrets }}\n"
        group: pgbouncer
        mode: "0640"
  no_log: true
  register: pgbouncer__secrets

- name: Reload PgBouncer
  ansible.builtin.systemd_service:
    name: primacy-pgbouncer.service
    state: reloaded
  when: pgbouncer__secrets is changed and not ansible_check_mode
