---
- name: Read the active host settings, and what is installed
  ansible.builtin.command:
    argv: [sh, -c, "{{ lookup('ansible.builtin.file', role_path ~ '/files/inspect.sh') }}"]
    expand_argument_vars: false
  register: host_base__live
  changed_when: false
  failed_when: false
  check_mode: false
