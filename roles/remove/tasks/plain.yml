---
- name: Remove the gate and the agent, and give PostgreSQL a plain unit
  ansible.builtin.script:
    cmd: "{{ (role_path ~ '/../../src/primacy/hosts/plain_server.py') | quote }} {{ remove__wish | to_json | quote }}"
    executable: /usr/bin/python3
  register: remove__plain
  changed_when: (remove__plain.stdout | from_json).changed | length > 0
  vars:
    remove__wish:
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
