---
# For the playbooks that create AWS resources without provision.yml, or that change something before they import it.
- name: Check who owns the resources of the cluster's names
  hosts: "{{ 'localhost' | primacy.primacy.if_due }}"
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Load the variables that name the cluster's resources
      ansible.builtin.import_role:
        name: provision
        tasks_from: store
      when: false

    - name: Refuse foreign resources of the cluster's names, and tag its own
      ansible.builtin.include_role:
        name: ownership
