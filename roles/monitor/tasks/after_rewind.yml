---
- name: Write the timer for the check after a rewind
  file_set:
    entries:
      - path: /etc/systemd/system/failover-verify.service
        content: "{{ lookup('ansible.builtin.file', 'failover-verify.service') }}\n"
      - path: /etc/systemd/system/failover-verify.timer
        content: "{{ lookup('ansible.builtin.file', 'failover-verify.timer') }}\n"
  register: monitor__verify_units

- name: Start the timer for the check after a rewind
  ansible.builtin.systemd_service:
    name: failover-verify.timer
    enabled: true
    state: started
    daemon_reload: "{{ monitor__verify_units is changed }}"
  when: not ansible_check_mode
