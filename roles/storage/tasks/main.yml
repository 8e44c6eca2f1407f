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

- name: Install or remove the settings and units of storage autoscaling
  ansible.builtin.import_role: {name: unit_set, public: false, rolespec_validate: false}
  vars:
    unit_set_name: failover-storage
    unit_set_is_on: "{{ storage__is_on }}"
    unit_set_service_text: "{{ lookup('ansible.builtin.template', 'failover-storage.service.j2') }}"
    unit_set_trigger_text: "{{ lookup('ansible.builtin.template', 'failover-storage.timer.j2') }}"
    unit_set_files:
      - path: /etc/primacy/storage.json
        state: "{{ 'file' if storage__is_on else 'absent' }}"
        content: "{{ storage__settings | to_nice_json if storage__is_on else '' }}\n"
      - path: /etc/systemd/system/failover-storage-boot.service
        state: "{{ 'file' if storage__grows_at_boot else 'absent' }}"
        content: "{{ lookup('ansible.builtin.template', 'failover-storage-boot.service.j2') }}"

- name: Enable growth at boot, for a file system that cannot grow while it is mounted
  ansible.builtin.systemd_service:
    name: failover-storage-boot.service
    enabled: true
  when: storage__grows_at_boot and not (ansible_check_mode and unit_set__written is changed)
