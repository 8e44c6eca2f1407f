---
# Clusters share one table (the partition key is the cluster's name), so a stack's tags must be merged, which amazon.aws cannot do.
- name: Create the lease table with CloudFormation
  ansible.builtin.command:
    chdir: "{{ role_path }}/../../src"
    argv:
      - "{{ ansible_playbook_python }}"
      - -mprimacy.controller.lease_table
      - "{{ 'check' if ansible_check_mode else 'apply' }}"
      - "{{ provision_region }}"
      - "{{ provision_store_table }}"
      - "{{ provision_cluster }}"
    stdin: "{{ lookup('ansible.builtin.file', 'store.yml') }}"
    stdin_add_newline: false
  environment: "{{ primacy_tag_environment }}"
  register: provision__table
  changed_when: provision__table.rc == 0 and (provision__table.stdout | from_json).changed | length > 0
  check_mode: false
