---
# Every playbook begins with this one, which contacts no host. It validates the variables against the roles' argument specs, and compares
# name and region with the instances. The importing playbook may set check__names, a regular expression for the start of the names to
# validate. It sets check_takes_lock if it changes the cluster, and check_is_destructive if it must not continue without that lock.
# One that deletes, interrupts or chooses data sets check__prefix, with which its arguments begin: a mistyped one is then refused.
- name: Validate the variables
  hosts: "{{ groups | primacy.primacy.controller_host(check_may_be_skipped | default(false) | bool) | primacy.primacy.if_due }}"
  any_errors_fatal: true
  gather_facts: false
  vars_files: [vars/controller.yml]
  tasks:
    # Each host once per run, so hosts that were just created are checked too. Later roles validate again what they write.
    - name: Check the declared settings and database objects
      ansible.builtin.assert:
        that: check_problems | length == 0
        quiet: true
        fail_msg: |-
          {% for problem in check_problems %}
          {{ problem }}
          {% endfor %}
          Nothing was changed.
      when: check_hosts | length > 0
      vars:
        check_hosts: "{{ groups['all'] | union(['localhost']) | difference(check_validated | default([])) | sort }}"
        check_problems: >-
          {{ hostvars | primacy.primacy.inventory_problems(check_hosts, check__names | default(''), check__prefix | default('')) }}
      tags: always

    # Now, because the roles' facts will look like unknown settings too.
    - name: Record the unknown settings for the end of the run
      ansible.builtin.set_fact:
        check_unknown_settings: >-
          {{ hostvars | primacy.primacy.unknown_settings(groups['all'] | union(['localhost']) | sort, check__prefix | default('')) }}
      when: check_unknown_settings is not defined
      tags: always

    # Two generations are in `db` if `primacy migrate finish` was interrupted.
    - name: Refuse to change a cluster with two generations
      ansible.builtin.assert:
        that: check_live | map('extract', hostvars) | map(attribute='ec2_tags.primacy:generation', default='1') | unique | length < 2
        quiet: true
        fail_msg: >-
          TwoGenerations: a blue/green upgrade has not ended, and this playbook would change only some of the nodes {{ check_live | sort |
          join(', ') }}. Nothing was changed. HINT: run `primacy migrate finish` or `primacy migrate abort` first.
      when:
        - not check_allows_two_generations | default(false) | bool
        - check__names is not defined or check_operation | default('') in ['remove', 'remove-standby']
      vars:
        check_live: "{{ groups['db'] | default([]) + groups['db_next'] | default([]) }}"

# Before the secrets are fetched, because another run may be changing them. The name stands in for the tasks that an option would skip.
- name: >-
    {{ 'Lock the cluster' | primacy.primacy.guarded(hostvars | default({}), check_lock_options if check_locks else {},
    check_may_be_skipped | default(false) | bool) }}
  hosts: "{{ groups | primacy.primacy.controller_host(check_may_be_skipped | default(false) | bool) | primacy.primacy.if_due }}"
  any_errors_fatal: true
  gather_facts: false
  vars_files: [vars/controller.yml]
  vars:
    check_locks: "{{ check_takes_lock | default(false) and not ansible_check_mode }}"
    check_lock_options:
      is_optional: "{{ check_lock_is_optional | default(not check_is_destructive | default(false)) | bool }}"
      deletes_lock: "{{ check_deletes_lock | default(false) }}"
  tasks:
    - name: Keep other playbooks out of the cluster
      ansible.builtin.include_role:
        name: primacy
        tasks_from: lock
      when: check_locks

- name: Fetch the secrets
  ansible.builtin.import_playbook: fetch_secrets.yml

# The importing playbook names itself in check_operation (src/primacy_base/inventory/cells.py). The secrets record a partner and the stack.
- name: Check the operation
  hosts: "{{ groups | primacy.primacy.controller_host(check_may_be_skipped | default(false) | bool) | primacy.primacy.if_due }}"
  any_errors_fatal: true
  gather_facts: false
  vars_files: [vars/controller.yml]
  tasks:
    - name: Refuse an operation that the cluster's features rule out
      ansible.builtin.assert:
        that: check_problems | length == 0
        quiet: true
        fail_msg: |-
          {% for problem in check_problems %}
          {{ problem }}
          {% endfor %}
          Nothing was changed.
      when: check_operation is defined
      vars:
        check_problems: "{{ hostvars | primacy.primacy.operation_problems(check_operation, primacy_secrets_dir) }}"

    - name: Refuse to change one cluster of a pair without the other
      ansible.builtin.assert:
        that: primacy_pair is falsy
        quiet: true
        fail_msg: >-
          NotInAPair: {{ primacy_cluster }} has a partner, which must change with it. Nothing was changed. HINT: run `primacy -i
          INVENTORY {{ check_pair_needs }} --partner PARTNER_INVENTORY`.
      when: check_pair_needs | default('') != ''
