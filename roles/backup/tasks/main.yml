---
# Installs:
#   pgbackrest, /etc/pgbackrest.conf           the same on every node
#   /etc/primacy/backup.json                   read by failover-backup and failoverctl
#   /run/pgbackrest, /run/primacy-backup       locks; metrics
#   failover-backup.timer, failover-backup.service; failover-backup-ledger.timer and .service
- name: Install pgBackRest
  ansible.builtin.apt:
    name: pgbackrest
    install_recommends: false

- name: Write the backup configuration
  file_set:
    entries: "{{ backup__files }}"

- name: Write the backup units
  file_set:
    entries: "{{ backup__units }}"
  register: backup__written

- name: Start the timers for backups and restore markers
  ansible.builtin.systemd_service:
    name: "{{ item }}"
    enabled: true
    state: started
    daemon_reload: "{{ backup__written is changed }}"
  loop: "{{ ['failover-backup.timer', 'failover-backup-ledger.timer'] + (['failover-backup.path'] if primacy_pair else []) }}"
  when: not (ansible_check_mode and backup__written is changed)

- name: Stop watching for a new term # noqa: command-instead-of-module
  ansible.builtin.shell: |
    rm -f /etc/systemd/system/paths.target.wants/failover-backup.path
    systemctl stop 'failover-backup.pat[h]' && systemctl daemon-reload
  changed_when: true
  when: primacy_pair is falsy and '/etc/systemd/system/failover-backup.path' in backup__written.changed_paths
