---
- name: Create a security group per role, with its rules
  primacy.primacy.controller:
    program: network
    step: groups
    request: "{{ provision_network_request | combine({'groups': provision__groups | default(provision_security_groups)}) }}"
  environment: "{{ primacy_tag_environment }}"
  register: provision_groups
  check_mode: false

- name: Report the rules for networks that the inventory no longer has
  ansible.builtin.debug:
    msg: {revoked: "{{ provision_groups.result.revoked }}"}
  when: provision_groups.result.revoked | length > 0
