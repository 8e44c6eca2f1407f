---
- name: Give the nodes' route tables gateway endpoints for DynamoDB and S3
  primacy.primacy.controller:
    program: network
    step: gateway-endpoints
    request: "{{ provision_network_request | combine({'tables': provision_node_table_ids}) }}"
  environment: "{{ primacy_tag_environment }}"
  check_mode: false
