---
# A change of archive_mode takes effect at the next start.
- name: Check whether archive_mode needs a restart
  ansible.builtin.command:
    argv: "{{ backup__psql + [backup__pending] }}"
  register: backup__due
  changed_when: false
  check_mode: false
