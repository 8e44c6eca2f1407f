---
# The release is named by a content hash, so the same sources give the same release on any controller.
- name: Build the wheel on the controller unless it is cached
  primacy.primacy.controller:
    program: build_wheel
    request:
      repository: "{{ failover_agent_source | expanduser | realpath }}"
      cache: "{{ failover_agent_wheel_cache | expanduser | realpath }}"
      dry: "{{ ansible_check_mode }}"
  run_once: true
  register: failover_agent__built
  check_mode: false
