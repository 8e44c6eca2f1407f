---
# EC2 allows one gateway endpoint per service and route table. The module creates endpoints but cannot add a table to one. Endpoints that
# others created are left alone; tables that they do not cover get ours.
- name: Look up the existing gateway endpoints
  amazon.aws.ec2_vpc_endpoint_info:
    filters:
      vpc-id: "{{ provision_vpc.vpc.id }}"
      vpc-endpoint-type: Gateway
      vpc-endpoint-state: [pending, available]
  register: provision_endpoints

- name: Create gateway endpoints for DynamoDB and S3
  amazon.aws.ec2_vpc_endpoint:
    vpc_id: "{{ provision_vpc.vpc.id }}"
    service: com.amazonaws.{{ provision_region }}.{{ item }}
    route_table_ids: "{{ provision_tables_without[item] }}"
    tags: "{{ provision_tags | combine({'Name': provision_cluster ~ '-' ~ item}) }}"
  loop: [dynamodb, s3]
  when: provision_tables_without[item] | length > 0 and item not in provision_own_endpoints

- name: Add missing route tables to the cluster's gateway endpoints
  ansible.builtin.command:
    chdir: "{{ role_path }}/../../src"
    argv: >-
      {{ [ansible_playbook_python, '-mprimacy.controller.add_tables', provision_region, provision_own_endpoints[item]]
      + provision_tables_without[item] }}
  loop: [dynamodb, s3]
  changed_when: true
  when: provision_tables_without[item] | length > 0 and item in provision_own_endpoints
