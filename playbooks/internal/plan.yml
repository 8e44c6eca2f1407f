---
# site.yml for `primacy plan`. plugins/callback/plan.py reads the controller's facts whose names start with plan_.
- name: Check that nothing can change
  ansible.builtin.import_playbook: plan_begin.yml

- name: Compare the AWS resources with the inventory
  ansible.builtin.import_playbook: ../provision.yml
  vars: {playbook_is_imported: true, site__is_whole: "{{ site_whole | default(false) }}"}

- name: Begin the part description
  ansible.builtin.import_playbook: part.yml
  vars: {site__part: description}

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
  when: hostvars['localhost'].plan_cluster.is_built | default(true) # --limit may exclude localhost

- name: End the last part
  ansible.builtin.import_playbook: part.yml
  vars: {site__part: end}

- name: Complete the plan
  ansible.builtin.import_playbook: plan_end.yml
