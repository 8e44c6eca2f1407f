---
# The packages and the database role stay.
- name: Stop the exporters, and delete their key
  ansible.builtin.command:
    argv:
      - sh
      - -c
      - "{{ lookup('ansible.builtin.file', 'retire.sh') }}"
      - retire.sh
      - "{{ exporters__folder }}"
      - prometheus-node-exporter
      - prometheus-postgres-exporter
  register: exporters__retired
  ignore_unreachable: true # the next run tries again
  any_errors_fatal: false # it would override ignore_unreachable
  changed_when: exporters__retired.stdout != ''
  environment: {CHECK_MODE: "{{ ansible_check_mode }}"}
  check_mode: false
