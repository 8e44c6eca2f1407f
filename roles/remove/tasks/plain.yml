---
- name: Remove the gate and the agent, and give PostgreSQL a plain unit
  primacy.primacy.host_program:
    name: plain_server
    arguments:
      role: "{{ remove__role }}"
      whole: "{{ remove_hosts | length == 0 }}"
      standbys: "{{ remove_standbys }}"
      vip: "{{ remove_vip }}"
      vips: "{{ remove_vips }}"
      archive: "{{ {'archive_command': remove__archive_command, 'restore_command': remove_restore_command} }}"
      backup: "{{ remove__backup }}"
      data_dir: "{{ postgresql_data_dir }}"
      port: "{{ postgresql_port | int }}"
      replication_port: "{{ failover_agent_replication_port | int }}"

# Plain standbys use no slot. A server that is stopped keeps its slots until max_slot_wal_keep_size invalidates them.
- name: Drop the agents' replication slots, which would retain WAL
  ansible.builtin.command:
    argv: [runuser, -u, postgres, --, psql, -h, /run/postgresql, -p, "{{ postgresql_port }}", -d, postgres, -XAt]
    stdin: >-
      SELECT slot_name, pg_drop_replication_slot(slot_name) FROM pg_replication_slots
      WHERE slot_type = 'physical' AND NOT active AND starts_with(slot_name, 'primacy_')
  environment: {PGOPTIONS: "{{ {} | primacy.primacy.session_options }}"}
  register: remove__slots
  changed_when: remove__slots.stdout != ''
  failed_when: false
