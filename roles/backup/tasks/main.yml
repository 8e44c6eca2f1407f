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
  loop: [failover-backup.timer, failover-backup-ledger.timer]
  when: not (ansible_check_mode and backup__written is changed)
