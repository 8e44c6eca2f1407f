---
# Grows the file system to the size of the data volume, and installs failover-storage.timer while primacy_data_volume_max_gib is set. It
# runs before anything waits for a healthy cluster, because a full volume may be the reason for the run. verify.yml reports failures.
- name: Grow the file system if the data volume is larger
  primacy.primacy.host_program:
    name: grow_filesystem
    arguments: {device: "{{ postgresql_data_device }}", size_gib: "{{ storage__size_gib | int }}", dry: "{{ ansible_check_mode }}"}
  register: storage__grown
  failed_when: false
  check_mode: false

- name: Install or remove storage autoscaling
  ansible.builtin.include_tasks: units.yml
  when: >-
    storage__grows_at_boot or not primacy__found_paths
    or primacy__found_paths | select('search', '/failover-storage|/storage[.]json') is any
