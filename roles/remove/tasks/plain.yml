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
      data_dir: "{{ remove_data_dir }}"
      port: "{{ remove_port | int }}"
      replication_port: "{{ remove_replication_port | int }}"
