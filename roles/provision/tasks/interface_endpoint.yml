---
- name: Look up the issuers of IAM logins, unless preflight has
  ansible.builtin.include_role:
    name: iam_login
    tasks_from: issuers
  when: provision_has_issuer_zones and iam_login__issuers is not defined

- name: Create the interface endpoints in every zone that has nodes, and the issuers' private hosted zones
  primacy.primacy.controller:
    program: network
    step: interface-endpoints
    request: "{{ provision_network_request | combine(provision_wanted) }}"
  environment: "{{ primacy_tag_environment }}"
  check_mode: false
  vars:
    provision_wanted:
      services: "{{ provision_interface_services }}"
      subnets: >-
        {{ primacy_azs | select('in', provision_node_azs) | map('regex_replace', '^', 'private-')
        | map('extract', provision_subnet_ids) | list }}
      group: "{{ provision_group_ids.api }}"
      issuers: "{{ iam_login__issuers.result | list if provision_has_issuer_zones else [] }}"
