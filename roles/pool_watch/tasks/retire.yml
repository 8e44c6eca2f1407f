---
# A previous pooler would keep the port from its replacement. Its packages stay installed.
- name: Stop poolers that are no longer configured on this host
  ansible.builtin.command:
    argv: [sh, -c, "{{ lookup('ansible.builtin.file', 'retire.sh') }}", retire.sh, "{{ pool_watch__stays }}"]
  register: pool_watch__retired
  changed_when: pool_watch__retired.stdout != ''
  when: not ansible_check_mode
  vars:
    pool_watch__stays: "{{ primacy_pooler if inventory_hostname in primacy_pool_hosts else 'none' }}"

- name: Find the poolers that a real run would stop # noqa: command-instead-of-module
  ansible.builtin.command:
    argv: "{{ ['systemctl', 'is-active'] + pool_watch__others | map('regex_replace', '^', 'primacy-') | list }}"
  register: pool_watch__running
  changed_when: pool_watch__running.rc == 0
  failed_when: false
  check_mode: false
  when: ansible_check_mode
  vars:
    pool_watch__others: "{{ ['pgpool', 'pgbouncer'] | difference([primacy_pooler] if inventory_hostname in primacy_pool_hosts else []) }}"
