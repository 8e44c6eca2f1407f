---
- name: Create a security group per role, with its rules
  ansible.builtin.command:
    chdir: "{{ role_path }}/../../src"
    argv: ["{{ ansible_playbook_python }}", -mprimacy.controller.network, groups]
    stdin: "{{ provision_network_request | combine({'groups': provision_security_groups}) | to_json }}"
  environment: "{{ primacy_tag_environment }}"
  register: provision_groups
  changed_when: provision_groups.rc == 0 and (provision_groups.stdout | from_json).changed
  check_mode: false

- name: Report the rules for networks that the inventory no longer has
  ansible.builtin.debug:
    msg: {revoked: "{{ (provision_groups.stdout | from_json).revoked }}"}
  when: (provision_groups.stdout | from_json).revoked | length > 0

- name: Record the security group IDs
  ansible.builtin.set_fact:
    provision_group_ids: "{{ (provision_groups.stdout | from_json).ids }}"
