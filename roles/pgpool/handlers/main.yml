---
# Only pool_hba.conf is reloaded. Any other change needs a restart, which ends sessions, so hosts take turns.
- name: Reload or restart pgpool
  ansible.builtin.systemd_service:
    name: primacy-pgpool.service
    state: "{{ 'reloaded' if pgpool__changed == [pgpool__folder ~ '/pool_hba.conf'] else 'restarted' }}"
  throttle: 1
  when: pgpool__started is not changed and pgpool__started is not skipped # skipped in check mode before the first install
  vars:
    pgpool__changed: "{{ pgpool__written.changed_paths + pgpool__delivered.changed_paths | default([]) }}"
