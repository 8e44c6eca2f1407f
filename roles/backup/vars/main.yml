---
backup__s3_host: "{{ backup_s3_endpoint or 's3.' ~ backup_region ~ '.amazonaws.com' }}"
backup__partner: "{{ primacy_partner_backup | default({}) }}"
backup__psql: [runuser, -u, postgres, --, env, "PGOPTIONS={{ {} | primacy.primacy.session_options }}",
               psql, -XAtq, -h, /run/postgresql, -p, "{{ backup_postgres_port }}", -c]
backup__pending: select pending_restart from pg_settings where name = 'archive_mode'
backup__has_copy: "{{ primacy_backup_copy_bucket is truthy or primacy_backup_copy_region is truthy }}"
backup__settings:
  stanza: "{{ backup_cluster }}"
  retention_days: "{{ backup_retention_days | int }}"
  window: "{{ backup_window }}"
  postgres_port: "{{ backup_postgres_port | int }}"
backup__files:
  - path: /etc/pgbackrest.conf
    content: "{{ lookup('ansible.builtin.template', 'pgbackrest.conf.j2') }}"
    group: postgres
    mode: "0640"
  - path: /etc/pgbackrest-partner.conf
    state: "{{ 'file' if backup__partner else 'absent' }}"
    content: "{{ lookup('ansible.builtin.template', 'pgbackrest-partner.conf.j2') if backup__partner else '' }}"
    group: postgres
    mode: "0640"
  - path: /etc/primacy/backup.json
    content: "{{ backup__settings | combine({'has_copy': true} if backup__has_copy | bool else {}) | to_nice_json }}\n"
  # PostgreSQL's unit lists the directory as writable, so it must exist before PostgreSQL starts, also after a reboot.
  - path: /etc/tmpfiles.d/primacy-backup.conf
    content: "{{ lookup('ansible.builtin.template', 'tmpfiles.conf.j2') }}"
  - {path: /run/pgbackrest, state: directory, owner: postgres, group: postgres, mode: "0750"}
  - {path: /run/primacy-backup, state: directory, owner: postgres, group: postgres}
backup__units:
  - path: /etc/systemd/system/failover-backup.service
    content: "{{ lookup('ansible.builtin.template', 'failover-backup.service.j2') }}"
  - path: /etc/systemd/system/failover-backup.timer
    content: "{{ lookup('ansible.builtin.template', 'failover-backup.timer.j2') }}"
  - path: /etc/systemd/system/failover-backup-ledger.service
    content: "{{ lookup('ansible.builtin.template', 'failover-backup.service.j2', template_vars={'backup__ledger': true}) }}"
  - path: /etc/systemd/system/failover-backup-ledger.timer
    content: "{{ lookup('ansible.builtin.template', 'failover-backup.timer.j2', template_vars={'backup__ledger': true}) }}"
  - path: /etc/systemd/system/failover-backup.path
    state: "{{ 'file' if primacy_has_terms | default(false) else 'absent' }}"
    content: "{{ lookup('ansible.builtin.file', 'failover-backup.path') }}\n"
