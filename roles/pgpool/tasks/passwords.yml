---
# Takes primacy_role_secrets, in the format of PgBouncer's userlist.txt.
- name: Close connections that were opened with old passwords
  ansible.builtin.command:
    argv:
      - sh
      - -c
      - "{{ lookup('ansible.builtin.file', 'forget.sh') }}"
      - forget.sh
      - "{{ primacy_role_secrets | hash('sha256') }}"
      - "{{ pgpool__folder }}"
  register: pgpool__forgotten
  changed_when: pgpool__forgotten.stdout != ''
  when: not ansible_check_mode
