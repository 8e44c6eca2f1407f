---
# site.yml for `primacy plan`. plugins/callback/plan.py reads the controller's facts whose names start with plan_.
- name: Check that nothing can change
  hosts: localhost
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Refuse to run without check mode
      ansible.builtin.assert:
        that: ansible_check_mode
        quiet: true
        fail_msg: "ChangeRefused: this playbook runs only with --check. HINT: run `primacy plan`."

- name: Compare the AWS resources with the inventory
  ansible.builtin.import_playbook: ../provision.yml
  vars: {playbook_is_imported: true}

- name: Describe the cluster
  hosts: localhost
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Summarize the cluster
      ansible.builtin.include_role: {name: primacy, tasks_from: summary}

    - name: Load the variables that name the cluster's resources
      ansible.builtin.import_role: {name: ownership}
      when: false

    - name: Describe the cluster's resources
      ansible.builtin.include_role: {name: provision, tasks_from: describe}

    - name: Record the values that must not be shown
      ansible.builtin.set_fact:
        plan_secrets: "{{ hostvars | primacy.primacy.indirect_values }}"
      no_log: true # or a verbose Ansible would write them to the log

- name: Compare the hosts and the database with the inventory
  ansible.builtin.import_playbook: configure.yml
  when: &is_built hostvars['localhost'].plan_cluster.is_built

- name: Look for what site.yml would leave alone
  hosts: "{{ 'db:&up' if 'db' in groups and 'up' in groups else '!all' }}"
  become: true
  gather_facts: false
  ignore_unreachable: true
  tasks:
    - name: Ask PostgreSQL
      ansible.builtin.import_role: {name: postgresql, tasks_from: plan}
      when: *is_built

- name: Complete the plan
  hosts: localhost
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Record what the nodes answered
      ansible.builtin.set_fact:
        plan_restart_settings: "{{ plan_servers | map(attribute='restart_settings') | flatten | unique }}"
        plan_typed_settings: "{{ plan_servers | map(attribute='typed_settings') | flatten | unique }}"
        plan_sized_settings: "{{ dict(plan_nodes | zip(plan_servers | map(attribute='sized_settings'))) }}"
      vars:
        plan_nodes: >-
          {{ groups['db'] | default([]) | map('extract', hostvars) | selectattr('postgresql__planned.query_result', 'defined')
          | map(attribute='inventory_hostname') }}
        plan_servers: "{{ plan_nodes | map('extract', hostvars, ['postgresql__planned', 'query_result', 0]) }}"

- name: Finish the run
  ansible.builtin.import_playbook: finish.yml
