---
# Without `force` the module refuses a device that holds another file system.
- name: Create a file system on the data volume if it has none
  community.general.filesystem:
    dev: "{{ postgresql_data_device }}"
    fstype: ext4
  when: postgresql_data_device not in primacy__found_ext4

- name: Mount the data volume now and at every boot
  ansible.builtin.systemd_service:
    name: "{{ postgresql__mount_unit }}"
    enabled: true
    state: started
    daemon_reload: "{{ postgresql__units is changed }}"
  when: not (ansible_check_mode and postgresql__units is changed)

# The version directory is on the volume, so its absence shows that the volume is not mounted.
- name: Give the postgres user ownership of the data volume
  file_set:
    entries:
      - {path: "{{ postgresql_data_mount }}", state: directory, owner: postgres, group: postgres, mode: "0700"}
      - {path: "{{ postgresql_data_dir | dirname }}", state: directory, owner: postgres, group: postgres, mode: "0700"}
  when: not (ansible_check_mode and postgresql__units is changed)
