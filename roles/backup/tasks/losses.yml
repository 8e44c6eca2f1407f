---
# Runs before the settings are written, so no restart is pending yet, unless an earlier run was interrupted.
- name: Check whether PostgreSQL archives WAL
  ansible.builtin.command:
    argv: "{{ backup__psql + ['show archive_mode'] }}"
  register: backup__archive_mode
  changed_when: false
  check_mode: false

- name: Check what the switchover loses, if archive_mode will change
  ansible.builtin.include_role: {name: rolling, tasks_from: losses}
  when: backup__archive_mode.stdout != ('on' if primacy_backup_commands or postgresql_archive_command | default('') | trim else 'off')
