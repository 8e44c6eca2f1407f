---
# Grows the file system to the size of the data volume, and installs failover-storage.timer while primacy_data_volume_max_gib is set. It
# runs before anything waits for a healthy cluster, because a full volume may be the reason for the run. verify.yml reports failures.
- name: Grow the file system if the data volume is larger
  primacy.primacy.host_program:
    name: grow_filesystem
    arguments: {device: "{{ postgresql_data_device }}", size_gib: "{{ storage__size_gib | int }}"}
  register: storage__grown
  failed_when: false
  when: not ansible_check_mode

- name: Write or remove the settings and units of storage autoscaling
  file_set:
    entries:
      - path: /etc/primacy/storage.json
        state: "{{ 'file' if storage__is_on else 'absent' }}"
        content: "{{ storage__settings | to_nice_json if storage__is_on else '' }}\n"
      - path: /etc/systemd/system/failover-storage.service
        state: "{{ 'file' if storage__is_on else 'absent' }}"
        content: "{{ lookup('ansible.builtin.template', 'failover-storage.service.j2') }}"
      - path: /etc/systemd/system/failover-storage.timer
        state: "{{ 'file' if storage__is_on else 'absent' }}"
        content: "{{ lookup('ansible.builtin.template', 'failover-storage.timer.j2') }}"
      - path: /etc/systemd/system/failover-storage-boot.service
        state: "{{ 'file' if storage__grows_at_boot else 'absent' }}"
        content: "{{ lookup('ansible.builtin.template', 'failover-storage-boot.service.j2') }}"
  register: storage__files

- name: Stop storage autoscaling
  ansible.builtin.shell: |
    rm -f /etc/systemd/system/*.wants/failover-storage*
    systemctl stop 'failover-storage.*' && systemctl reset-failed 'failover-storage.*' && systemctl daemon-reload
  changed_when: true
  when: not storage__is_on and storage__files is changed

- name: Enable growth at boot, for a file system that cannot grow while it is mounted
  ansible.builtin.systemd_service:
    name: failover-storage-boot.service
    enabled: true
    daemon_reload: "{{ storage__files is changed }}"
  when: storage__grows_at_boot and not ansible_check_mode

- name: Start the timer of storage autoscaling
  ansible.builtin.systemd_service:
    name: failover-storage.timer
    enabled: true
    state: started
  when: storage__is_on and not ansible_check_mode
