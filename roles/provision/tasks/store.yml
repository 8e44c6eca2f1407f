---
# Clusters share one table (the partition key is the cluster's name), so a stack's tags must be merged, which amazon.aws cannot do.
- name: Create the lease table with CloudFormation
  primacy.primacy.controller:
    program: lease_table
    request:
      region: "{{ primacy_region }}"
      cluster: "{{ primacy_cluster | string }}"
      table: "{{ primacy_store_table | string }}"
      template: "{{ lookup('ansible.builtin.file', 'store.yml') }}"
      dry: "{{ ansible_check_mode }}"
  environment: "{{ primacy_tag_environment }}"
  check_mode: false
