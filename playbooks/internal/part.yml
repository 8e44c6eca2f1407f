---
# Begins the part site__part, which lasts until the next one. If its receipt proves that it would change nothing, the filter if_due
# gives its plays no hosts. That takes a playbook which defines site__is_whole, and a cluster that has been built
# (docs/development/receipts.md).
- name: Compare the cluster with its receipts
  hosts: "{{ site__part | default('end') | primacy.primacy.begin_part }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    # Under `roles`, Ansible would load it for each part, although few are probed.
    - name: Load the settings
      ansible.builtin.include_role: {name: primacy, public: true, rolespec_validate: false}

    - name: Read the variables
      primacy.primacy.read_variables:

    - name: Repeat the recorded calls without changing anything
      primacy.primacy.probe:
      no_log: true

- name: Stand in for the parts that were left out
  hosts: "{{ site__part | default('end') | primacy.primacy.hosts_to_restore }}"
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Restore their facts and groups
      primacy.primacy.restore_parts:
      register: site__restored
      no_log: true

    - name: Repeat their messages
      ansible.builtin.debug:
        msg: "{{ site__restored.messages | flatten }}"
      when: site__restored.messages | length > 0
