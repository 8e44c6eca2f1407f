---
- name: Look at the inventory
  ansible.builtin.import_playbook: internal/check_inventory.yml

- name: Make the network, the machines and the store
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
    - name: Read the inventory again
      ansible.builtin.meta: refresh_inventory
