---
# Only pool_hba.conf is reloaded. Any other change needs a restart, which ends sessions, so hosts take turns.
- name: Reload or restart pgpool
  ansible.builtin.command: # noqa: command-instead-of-module
    argv: "{{ pgpool__reload if pgpool__changed == [pgpool__folder ~ '/pool_hba.conf'] else pgpool__restart }}"
  changed_when: true
  throttle: 1
  when: pgpool__started is not changed and pgpool__started is not skipped # skipped in check mode before the first install
  vars:
    pgpool__changed: "{{ pgpool__written.changed_paths + pgpool__delivered.changed_paths | default([]) }}"
    pgpool__reload: [systemctl, reload, primacy-pgpool.service]
    pgpool__restart:
      [sh, -c, "{{ lookup('ansible.builtin.file', role_path ~ '/../pool_watch/files/restart.sh') }}",
       restart.sh, pgpool, "{{ pgpool_port }}"]
