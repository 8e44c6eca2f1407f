---
# Validates the inventory, generates the secrets and creates the cluster's AWS resources. It is the first part of site.yml.
- name: Check the inventory
  ansible.builtin.import_playbook: internal/check_inventory.yml
  vars: {check_takes_lock: true}

- name: Create the network, the instances and the lease table
  hosts: localhost
  any_errors_fatal: true
  gather_facts: false
  module_defaults:
    group/aws:
      region: "{{ primacy_region }}"
  pre_tasks:
    - name: Run the preflight checks
      ansible.builtin.import_role:
        name: preflight

    - name: Refuse foreign resources of the cluster's names, and tag its own
      ansible.builtin.import_role:
        name: ownership

    - name: Lock a new cluster before anything else is created
      when: not ansible_check_mode and primacy__lock.state | default('') == 'no-table'
      block:
        - name: Create the lease table
          ansible.builtin.include_role:
            name: provision
            tasks_from: store

        - name: Take the playbook lock
          ansible.builtin.include_role:
            name: primacy
            tasks_from: lock

    # Before any secret is generated: a standby cluster takes its partner's.
    - name: Record the partner, or its removal
      ansible.builtin.include_role:
        name: partner
        tasks_from: record
      when: primacy_is_paired
  roles:
    - role: cluster_secrets
    - role: provision
  post_tasks:
    - name: Refresh the inventory
      ansible.builtin.meta: refresh_inventory

- name: Finish the run
  ansible.builtin.import_playbook: internal/finish.yml
