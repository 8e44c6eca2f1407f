---
# A reload applies everything except the port, and a new port also changes the unit file.
- name: Reload or restart PgBouncer
  ansible.builtin.systemd_service:
    name: primacy-pgbouncer.service
    state: "{{ 'restarted' if '/etc/systemd/system/primacy-pgbouncer.service' in pgbouncer__written.changed_paths else 'reloaded' }}"
  throttle: 1
  when: pgbouncer__started is not changed and pgbouncer__started is not skipped # skipped in check mode before the first install
