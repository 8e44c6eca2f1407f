---
# Not without a window: Debian's packages delete empty directories there when they are installed.
- name: Create the directory for the drill's settings
  file_set:
    entries:
      - {path: /etc/systemd/system/failover-schedule.service.d, state: directory}
  when: primacy_drill_window | default('', true) != ''

- name: Install the timer for scheduled switchovers
  ansible.builtin.import_role: {name: unit_set, public: false, rolespec_validate: false}
  vars:
    unit_set_name: failover-schedule
    unit_set_files:
      - path: /etc/systemd/system/failover-schedule.service.d/drill.conf
        state: "{{ 'file' if primacy_drill_window else 'absent' }}"
        content: |
          # Installed by Primacy's role monitor, for primacy_drill_window.
          [Unit]
          ConditionPathExists=|/
          [Service]
          ExecStart=-/opt/failover-agent/current/venv/bin/primacy-node drill-timer \
              "{{ (primacy_drill_window or '').split() | join(' ') }}"
