---
- name: Issue the node certificates
  hosts: "{{ groups | primacy.primacy.controller_host(check_may_be_skipped | default(false) | bool) | primacy.primacy.if_due }}"
  any_errors_fatal: true
  gather_facts: false
  vars_files: [vars/controller.yml]
  tasks:
    - name: Issue the node certificates
      ansible.builtin.include_role:
        name: cluster_secrets
        tasks_from: nodes

    - name: Store the certificates before they are used
      ansible.builtin.include_role:
        name: cluster_secrets
        tasks_from: store
      when: primacy_has_secrets_manager
