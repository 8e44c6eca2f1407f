---
# Our ansible.cfg excludes an inventory's `secrets` directory, but an installed collection may run without that file. New inventories use
# `.secrets`, which Ansible never reads.
- name: Validate the inventory
  hosts: localhost
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Check that no host was read from the secrets directory
      ansible.builtin.assert:
        that: >-
          groups['all'] | map('extract', hostvars) | map(attribute='inventory_file', default='') | select('string')
          | select('match', (primacy_secrets_dir | regex_escape) ~ '/') | length == 0
        quiet: true
        fail_msg: >-
          SecretsInInventory: Ansible read the files in {{ primacy_secrets_dir }} as inventory and took the passwords in them for host
          names. Nothing was changed. HINT: export ANSIBLE_INVENTORY_IGNORE_REGEX='^secrets$', or add `ignore_patterns = ^secrets$` under
          [inventory] in your ansible.cfg.

    # The file `stack` exists while Pacemaker controls failover.
    - name: Check that ha_stack matches the running cluster
      ansible.builtin.assert:
        that: >-
          check_stack_may_differ | default(false) or (primacy_secrets_dir ~ '/system-identifier') is not file
          or ((primacy_secrets_dir ~ '/stack') is file) == primacy_has_pacemaker
        quiet: true
        fail_msg: >-
          StackDiffers: ha_stack is '{{ ha_stack | default('pgpool') }}', but in the running cluster {{ 'the agents control' if
          primacy_has_pacemaker else 'Pacemaker controls' }} failover. Nothing was changed. HINT: ansible-playbook
          playbooks/change_stack.yml -i inventory/NAME changes the stack without stopping PostgreSQL. Or revert ha_stack.

    # Once per run, on the controller only. Later roles validate again what they write.
    - name: Check the declared settings and database objects
      ansible.builtin.assert:
        that: check_problems | length == 0
        quiet: true
        fail_msg: |-
          {{ check_problems | join('\n') }}
          Nothing was changed.
      when: check_done is not defined
      vars:
        check_problems: "{{ hostvars | primacy.primacy.inventory_problems(['localhost'] + groups['db'] | default([])) }}"

    - name: Record that the inventory was checked
      ansible.builtin.set_fact:
        check_done: true
      when: check_done is not defined
