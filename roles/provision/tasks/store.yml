---
# The part of services.yml that the playbook lock needs.
- name: Create the lease table with CloudFormation
  primacy.primacy.controller:
    program: lease_table
    request: "{{ provision__table_request | combine({'dry': ansible_check_mode}) }}"
  environment: "{{ primacy_tag_environment }}"
  check_mode: false
