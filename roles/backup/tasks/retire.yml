---
# Keeps the existing backups, and pgBackRest with its configuration, which a restore needs.
- name: Disable automatic backups
  ansible.builtin.command:
    argv: [sh, -c, "{{ lookup('ansible.builtin.file', 'retire.sh') }}"]
  register: backup__retired
  changed_when: backup__retired.stdout != ''
  environment: {CHECK_MODE: "{{ ansible_check_mode }}"}
  check_mode: false
