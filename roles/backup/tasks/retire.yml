---
# Keeps the existing backups, and pgBackRest with its configuration, which a restore needs.
- name: Disable automatic backups
  primacy.primacy.host_program:
    name: retire_backups
    arguments: {dry: "{{ ansible_check_mode }}"}
  check_mode: false
