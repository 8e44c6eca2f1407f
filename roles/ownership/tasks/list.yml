---
- name: Look up the resources with the cluster's names or tags
  primacy.primacy.controller:
    program: ownership
    step: "{{ ownership__step | default('list') }}"
    request:
      cluster: "{{ primacy_cluster }}"
      region: "{{ primacy_region }}"
      network: "{{ ownership_network }}"
      iam: "{{ ownership_iam }}"
      services: "{{ ownership_services }}"
      dry: "{{ ansible_check_mode }}"
  environment: "{{ primacy_tag_environment }}"
  register: ownership_found
  changed_when: ownership__step is defined and ownership_found.result.untagged | default([]) | length > 0
  check_mode: false
  vars:
    primacy_instance: {id: i-0} # a placeholder for the inventory's ProxyCommand
