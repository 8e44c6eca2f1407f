---
# Validates the inventory, generates the secrets and creates the cluster's AWS resources. It is the first part of site.yml.
- name: Check the inventory
  ansible.builtin.import_playbook: internal/check_inventory.yml

- name: Create the network, the instances and the lease table
  hosts: localhost
  any_errors_fatal: true
  gather_facts: false
  module_defaults:
    group/aws:
      region: "{{ primacy_region }}"
  roles:
    - role: preflight
    - role: cluster_secrets
    - role: provision
  post_tasks:
    - name: Refresh the inventory
      ansible.builtin.meta: refresh_inventory
