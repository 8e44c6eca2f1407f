---
- name: Stop waiting for work that is complete # noqa: command-instead-of-module
  ansible.builtin.shell: systemctl stop failover-upgrade-finish.service; systemctl reset-failed 'failover-upgrade*'
  changed_when: true

- name: Remove the upgrade's units
  primacy.primacy.file_set:
    entries: "{{ upgrade__files | reverse | map('combine', {'state': 'absent'}) }}"

- name: Remove the program that they ran
  ansible.builtin.file:
    path: "{{ upgrade__program }}.{{ item }}"
    state: absent
  loop: [py, d]

- name: Unload the units
  ansible.builtin.systemd_service:
    daemon_reload: true

- name: Discard the staged files
  primacy.primacy.host_program:
    name: switch_version
    arguments: {step: end}
  changed_when: true
