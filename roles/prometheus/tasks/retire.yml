---
# The samples in /var/lib/prometheus stay.
- name: Stop Prometheus and Alertmanager, and delete their key and URLs
  ansible.builtin.command:
    argv: [sh, -c, "{{ lookup('ansible.builtin.file', prometheus__scripts ~ '/retire.sh') }}", retire.sh, "{{ item[0] }}", "{{ item[1] }}"]
  loop:
    - ["{{ prometheus__alertmanager_folder }}", prometheus-alertmanager]
    - ["{{ prometheus__folder }}", prometheus]
  register: prometheus__retired
  changed_when: prometheus__retired.stdout != ''
  environment: {CHECK_MODE: "{{ ansible_check_mode }}"}
  check_mode: false
