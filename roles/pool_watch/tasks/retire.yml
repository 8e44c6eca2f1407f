---
# A previous pooler would keep the port from its replacement. Its packages stay installed.
- name: Stop poolers that are no longer configured on this host
  ansible.builtin.command:
    argv: [sh, -c, "{{ lookup('ansible.builtin.file', 'retire.sh') }}", retire.sh, "{{ pool_watch__stays }}"]
  register: pool_watch__retired
  changed_when: pool_watch__retired.stdout != ''
  environment: {CHECK_MODE: "{{ ansible_check_mode }}"}
  check_mode: false
  vars:
    plan__effect: pooler
    pool_watch__stays: "{{ primacy_pooler if inventory_hostname in primacy_pool_hosts else 'none' }}"
