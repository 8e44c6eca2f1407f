---
# Validates the inventory, generates the secrets and creates the cluster's AWS resources. It is the first part of site.yml.
- name: Check the inventory
  ansible.builtin.import_playbook: internal/check_inventory.yml
  vars: {check_takes_lock: true}

- name: Begin the part preflight
  ansible.builtin.import_playbook: internal/part.yml
  vars: {site__part: preflight}

- name: Run the preflight checks
  hosts: "{{ 'localhost' | primacy.primacy.if_due }}"
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Load the variables of the role provision
      ansible.builtin.import_role: {name: provision, tasks_from: variables}

    - name: Check the inventory as a whole
      ansible.builtin.import_role: {name: preflight, tasks_from: inventory}

- name: Begin the part account
  ansible.builtin.import_playbook: internal/part.yml
  vars: {site__part: account}

- name: Check the account, and who owns the resources
  hosts: "{{ 'localhost' | primacy.primacy.if_due }}"
  any_errors_fatal: true
  gather_facts: false
  module_defaults:
    group/aws:
      region: "{{ primacy_region }}"
  tasks:
    - name: Load the variables of the role provision
      ansible.builtin.import_role: {name: provision, tasks_from: variables}

    - name: Check the account
      ansible.builtin.import_role: {name: preflight, tasks_from: aws}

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

- name: Begin the part secrets
  ansible.builtin.import_playbook: internal/part.yml
  vars: {site__part: secrets}

- name: Generate the secrets
  hosts: "{{ 'localhost' | primacy.primacy.if_due }}"
  any_errors_fatal: true
  gather_facts: false
  roles:
    - role: cluster_secrets

- name: Begin the part aws
  ansible.builtin.import_playbook: internal/part.yml
  vars: {site__part: aws}

- name: Create the network, the instances and the lease table
  hosts: "{{ 'localhost' | primacy.primacy.if_due }}"
  any_errors_fatal: true
  gather_facts: false
  module_defaults:
    group/aws:
      region: "{{ primacy_region }}"
  pre_tasks:
    - name: Load the variables of the role ownership
      ansible.builtin.import_role: {name: ownership, tasks_from: variables}
  roles:
    - role: provision
  post_tasks:
    - name: Refresh the inventory
      ansible.builtin.meta: refresh_inventory

- name: Finish the run
  ansible.builtin.import_playbook: internal/finish.yml
