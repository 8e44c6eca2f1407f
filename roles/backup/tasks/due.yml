---
# archive_mode counts from the next start on.
- name: Must PostgreSQL restart for its archive?
  ansible.builtin.command:
    argv: "{{ backup__psql + [backup__pending] }}"
  register: backup__due
  changed_when: false
  check_mode: false
