---
# For a role in a user's own playbook. Ours have checked this, and more, in their first task.
- name: Check the names and types of the role's settings
  ansible.builtin.assert:
    that: primacy__problems | length == 0
    quiet: true
    fail_msg: "{{ primacy__problems | join('\n') }}"
  when: hostvars[primacy_controller].check_unknown_settings is not defined
  vars:
    primacy__problems: "{{ hostvars[inventory_hostname] | primacy.primacy.role_problems(query('ansible.builtin.varnames', '_')) }}"
