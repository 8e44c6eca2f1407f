---
# The release is named by a content hash, so the same sources give the same release on any controller.
- name: Build the wheel on the controller unless it is cached
  ansible.builtin.command:
    argv:
      - "{{ ansible_playbook_python }}"
      - "{{ role_path }}/../../src/primacy/controller/build_wheel.py"
      - "{{ failover_agent_source }}"
      - "{{ failover_agent_wheel_cache }}"
  delegate_to: localhost
  become: false
  run_once: true
  register: failover_agent__built
  changed_when: false # only a cache; installing the wheel is the change
  check_mode: false
