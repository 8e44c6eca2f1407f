---
# With the settings of our ansible.cfg the folder `secrets` in an inventory is no part of it. An installed collection may run
# without them; new inventories have `.secrets`, which Ansible never reads.
- name: Refuse an inventory that has secrets for hosts
  hosts: localhost
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Do all hosts come from elsewhere than the secrets folder?
      ansible.builtin.assert:
        that: >-
          groups['all'] | map('extract', hostvars) | map(attribute='inventory_file', default='') | select('string')
          | select('match', (primacy_secrets_dir | regex_escape) ~ '/') | length == 0
        quiet: true
        fail_msg: >-
          SecretsInInventory: Ansible took the files in {{ primacy_secrets_dir }} for a part of the inventory and the passwords
          there for names of hosts. Nothing was changed.
          HINT: export ANSIBLE_INVENTORY_IGNORE_REGEX='^secrets$', or write `ignore_patterns = ^secrets$` under [inventory] in
          your ansible.cfg.

    # `stack` is there while Pacemaker decides.
    - name: Does the cluster that runs decide about failovers as the inventory says?
      ansible.builtin.assert:
        that: >-
          check_stack_may_differ | default(false) or (primacy_secrets_dir ~ '/system-identifier') is not file
          or ((primacy_secrets_dir ~ '/stack') is file) == primacy_has_pacemaker
        quiet: true
        fail_msg: >-
          StackDiffers: ha_stack is '{{ ha_stack | default('pgpool') }}', and in the running cluster
          {{ 'the agents decide' if primacy_has_pacemaker else 'Pacemaker decides' }}. Nothing was changed.
          HINT: ansible-playbook playbooks/change_stack.yml -i inventory/NAME changes it while PostgreSQL goes on. Or set ha_stack
          back.

    # Once a run, and on the controller alone: roles that run later judge what they write once more.
    - name: Can all that people declared work?
      ansible.builtin.assert:
        that: check_problems | length == 0
        quiet: true
        fail_msg: |-
          {{ check_problems | join('\n') }}
          Nothing was changed.
      when: check_done is not defined
      vars:
        check_problems: "{{ hostvars | primacy.primacy.inventory_problems(['localhost'] + groups['db'] | default([])) }}"

    - name: Remember that it was looked at
      ansible.builtin.set_fact:
        check_done: true
      when: check_done is not defined
