---
# In check mode the module creates a change set, which needs another IAM permission and shows up in the stack's history.
- name: Look up the lease table's stack in check mode
  amazon.aws.cloudformation_info:
    stack_name: primacy-store-{{ provision_store_table }}
  register: provision_stack
  when: ansible_check_mode

# Uses CloudFormation, because amazon.aws has no module for DynamoDB tables. Clusters share one table (the partition key is the cluster's
# name), so the table outlives the stack.
- name: Create the lease table with CloudFormation
  amazon.aws.cloudformation:
    stack_name: primacy-store-{{ provision_store_table }}
    state: present
    template_body: "{{ lookup('ansible.builtin.file', 'store.yml') }}"
    template_parameters:
      TableName: "{{ provision_store_table }}"
    tags: {primacy: store}
  when: provision_stack is skipped or provision_stack.cloudformation | length == 0
