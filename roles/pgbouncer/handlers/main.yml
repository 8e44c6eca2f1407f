---
# A reload applies everything except the unit, which also has the port. Roles that were once in userlist.txt need a restart, too.
- name: Reload or restart PgBouncer
  ansible.builtin.command: # noqa: command-instead-of-module
    argv: "{{ pgbouncer__restart if pgbouncer__written.changed_paths | intersect(pgbouncer__read_at_start) else pgbouncer__reload }}"
  changed_when: true
  throttle: 1
  when: pgbouncer__written.started | length == 0
  vars:
    pgbouncer__read_at_start:
      - /etc/systemd/system/primacy-pgbouncer.service
      - "{{ pgbouncer__folder }}/userlist.txt"
      - "{{ pgbouncer__folder }}/metadata.nft"
    pgbouncer__reload: [systemctl, reload, primacy-pgbouncer.service]
    pgbouncer__restart:
      [sh, -c, "{{ lookup('ansible.builtin.file', role_path ~ '/../pool_watch/files/restart.sh') }}",
       restart.sh, pgbouncer, "{{ primacy_pool_port }}"]
