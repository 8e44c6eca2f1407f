---
- name: Write the units for draining and migrations, close the gate, and start the agent
  file_set:
    entries:
      - path: /etc/systemd/system/failover-drain.service
        content: "{{ lookup('ansible.builtin.template', 'failover-drain.service.j2') }}"
      - path: /etc/systemd/system/failover-migration.service
        content: "{{ lookup('ansible.builtin.file', 'failover-migration.service') }}\n"
    units:
      - {name: failover-gate.service}
      - {name: failover-drain.service, wait: false} # ordered after PostgreSQL, which may be in a long recovery
      - {name: failover-agent.service}
    changed_before: "{{ failover_agent__units is changed }}"
  register: failover_agent__started

- name: Restart a running migration with the new release or unit # noqa: command-instead-of-module no-handler
  ansible.builtin.shell: systemctl daemon-reload && systemctl try-restart failover-migration.service
  changed_when: true
  when: failover_agent__links is changed or '/etc/systemd/system/failover-migration.service' in failover_agent__started.changed_paths
