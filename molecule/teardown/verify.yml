---
- name: See what the region still has, and what a named volume takes with it
  hosts: localhost
  gather_facts: false
  module_defaults:
    group/aws:
      region: "{{ primacy_region }}"
  vars:
    verify_ask:
      - "{{ ansible_playbook_python }}"
      - "{{ playbook_dir }}/files/what_is_left.py"
      - "{{ primacy_region }}"
      - "{{ primacy_cluster }}"
      - "{{ primacy_store_table | default('primacy') }}"
  tasks:
    - name: Look at the check run
      ansible.builtin.include_tasks: ../shared/tasks/checked.yml

    - name: Ask the region, the cluster's name and tag alone in mind
      ansible.builtin.command:
        argv: "{{ verify_ask }}"
      register: verify_left
      changed_when: false

    - name: Is nothing left but the data and the lease that belongs to it?
      ansible.builtin.assert:
        that:
          - (verify_left.stdout | from_json).volumes | length == 1
          - (verify_left.stdout | from_json).table
          - (verify_left.stdout | from_json).others == []
        quiet: true
        fail_msg: "{{ verify_left.stdout }}"

    - name: Remove the data too, by its name
      ansible.builtin.include_role:
        name: teardown
      vars:
        teardown_confirm: "{{ primacy_cluster }}"
        teardown_data_volumes: "{{ (verify_left.stdout | from_json).volumes }}"

    - name: Ask the region again
      ansible.builtin.command:
        argv: "{{ verify_ask }}"
      register: verify_left
      changed_when: false

    - name: Is nothing left at all?
      ansible.builtin.assert:
        that:
          - (verify_left.stdout | from_json).volumes == []
          - not (verify_left.stdout | from_json).table
          - (verify_left.stdout | from_json).others == []
        quiet: true
        fail_msg: "{{ verify_left.stdout }}"

    - name: Ask to remove a cluster without a yes
      block:
        - name: Ask
          ansible.builtin.include_role:
            name: teardown
          vars:
            teardown_confirm: primary

        - name: Notice that it passed
          ansible.builtin.fail:
            msg: It passed.
      rescue:
        - name: Was it refused by its name?
          ansible.builtin.assert:
            that: ansible_failed_result | to_json is search('NotConfirmed:')
            quiet: true
            fail_msg: "{{ ansible_failed_result | to_json }}"
