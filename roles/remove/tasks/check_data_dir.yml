---
# The conversion reads and writes in the data directory, and by then the agents are stopped.
- name: Check that the server uses the inventory's data directory
  ansible.builtin.assert:
    that: not remove__node.data_is_elsewhere
    quiet: true
    fail_msg: >-
      WrongDataDirectory: the server on {{ inventory_hostname }} uses {{ remove__node.data_dir }}, but the inventory gives
      {{ postgresql_data_dir }}. Nothing was changed. HINT: set postgresql_version, postgresql_data_mount and postgresql_data_dir as that
      node has them.

- name: Check that a server which is to keep running has data
  ansible.builtin.assert:
    that: remove__node.has_data
    quiet: true
    fail_msg: >-
      DataDirectoryEmpty: {{ postgresql_data_dir }} on {{ inventory_hostname }} holds no PostgreSQL data. Nothing was changed. HINT: check
      that the data volume is mounted. For a standby, wait until `primacy status` shows it streaming, or add -e remove_standbys=stop.
  when: inventory_hostname == remove__primary or remove_standbys == 'stream'
