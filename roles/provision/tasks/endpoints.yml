---
- name: Give the nodes' route tables gateway endpoints for DynamoDB and S3
  ansible.builtin.command:
    chdir: "{{ role_path }}/../../src"
    argv: ["{{ ansible_playbook_python }}", -mprimacy.controller.network, gateway-endpoints]
    stdin: "{{ provision_network_request | combine({'tables': provision_node_table_ids}) | to_json }}"
  environment: "{{ primacy_tag_environment }}"
  register: provision_endpoints
  changed_when: provision_endpoints.rc == 0 and (provision_endpoints.stdout | from_json).changed
  check_mode: false
