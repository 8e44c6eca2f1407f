---
# A reload applies pool_hba.conf, and ca.crt is read for each server connection. Any other change needs a restart, which ends
# sessions, so hosts take turns.
- name: Reload or restart pgpool
  ansible.builtin.command: # noqa: command-instead-of-module
    argv: "{{ pgpool__restart if pgpool__changed | difference(pgpool__need_no_restart) else pgpool__reload }}"
  changed_when: true
  throttle: 1
  when: pgpool__written.started | length == 0
  vars:
    pgpool__changed: "{{ pgpool__written.changed_paths + pgpool__delivered.changed_paths | default([]) }}"
    pgpool__need_no_restart: ["{{ pgpool__folder }}/pool_hba.conf", "{{ pgpool__folder }}/ca.crt", "{{ pgpool__mask.path }}"]
    pgpool__reload: [systemctl, reload, primacy-pgpool.service]
    pgpool__restart:
      [sh, -c, "{{ lookup('ansible.builtin.file', role_path ~ '/../pool_watch/files/restart.sh') }}",
       restart.sh, pgpool, "{{ primacy_pool_port }}"]
