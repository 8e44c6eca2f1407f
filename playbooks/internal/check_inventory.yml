---
# Refuses invalid values, and changes that the playbook cannot make (src/primacy_base/inventory/changes.py). The user can allow one with
# -e check_may_differ=SETTING.

# Our ansible.cfg excludes an inventory's `secrets` directory, but an installed collection may run without that file. New inventories use
# `.secrets`, which Ansible never reads.
- name: Validate the inventory
  hosts: "{{ groups | primacy.primacy.controller_host(check_may_be_skipped | default(false) | bool) | primacy.primacy.if_due }}"
  any_errors_fatal: true
  gather_facts: false
  vars_files: [vars/controller.yml]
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

- name: Check the values
  ansible.builtin.import_playbook: check_values.yml

- name: Begin the part checks
  ansible.builtin.import_playbook: part.yml
  vars: {site__part: checks}

- name: Compare the inventory with the cluster's AWS resources
  hosts: "{{ groups | primacy.primacy.controller_host(check_may_be_skipped | default(false) | bool) | primacy.primacy.if_due }}"
  any_errors_fatal: true
  gather_facts: false
  vars_files: [vars/controller.yml]
  roles:
    - role: primacy # for its settings
  tasks:
    # The file `stack` exists while Pacemaker controls failover.
    - name: Check that primacy_ha_stack matches the running cluster
      ansible.builtin.assert:
        that: >-
          check_stack_may_differ | default(false) or (primacy_secrets_dir ~ '/system-identifier') is not file
          or ((primacy_secrets_dir ~ '/stack') is file) == primacy_has_pacemaker
        quiet: true
        fail_msg: >-
          StackDiffers: primacy_ha_stack is '{{ primacy_ha_stack }}', but in the running cluster {{ 'the agents control' if
          primacy_has_pacemaker else 'Pacemaker controls' }} failover. Nothing was changed. HINT: `primacy change-stack` changes the
          stack without stopping PostgreSQL. Or revert the setting.

    - name: Read the cluster's AWS resources
      primacy.primacy.controller:
        program: read_cluster
        request:
          region: "{{ primacy_region }}"
          cluster: "{{ primacy_cluster | string }}"
          secrets_dir: "{{ primacy_secrets_dir | expanduser | realpath }}"
      register: check_resources
      check_mode: false
      # Without hosts and secrets, nothing has been built.
      when:
        - check_validated is not defined and not check__skips_aws | default(false)
        - groups['db'] is defined or (primacy_secrets_dir ~ '/ca.crt') is file

    - name: Refuse an inventory that lacks its cluster's nodes
      ansible.builtin.include_role:
        name: primacy
        tasks_from: require_listed
      when: check_resources is not skipped and 'db' not in groups and 'db_previous' not in groups
      vars:
        primacy__nodes: "{{ check_resources.result.instances | selectattr('role', 'eq', 'db') | map(attribute='name') }}"

    - name: Refuse changes that the AWS resources cannot follow
      ansible.builtin.assert:
        that: check_problems | length == 0
        quiet: true
        fail_msg: |-
          {% for problem in check_problems %}
          {{ problem }}
          {% endfor %}
          Nothing was changed.
      when: check_resources is not skipped
      vars:
        check_problems: >-
          {{ primacy__fixed_in_aws
          | primacy.primacy.aws_changes(primacy__placements, check_resources.result, check_may_differ | default([])) }}

    - name: Look up the memory and vCPUs of the nodes' instance types
      primacy.primacy.controller:
        program: images
        request:
          region: "{{ primacy_region }}"
          types: "{{ groups['db'] | map('extract', hostvars, 'ec2_instance_type') | select('defined') | unique | list }}"
      register: check_types
      check_mode: false
      when: primacy_is_sized and groups['db'] is defined

    - name: Record that the inventory was checked
      ansible.builtin.set_fact:
        check_is_repeated: "{{ check_validated is defined }}"
        check_validated: "{{ groups['all'] | union(['localhost']) | sort }}"

# An unreachable node is passed over, because provisioning may be what repairs it. hosts.yml compares it before configuring it.
- name: Compare the inventory with the database nodes and poolers
  # no warning about a new cluster's missing groups
  hosts: "{{ ('~^(db|pool)$:&up' if 'db' in groups and 'up' in groups else '!all') | primacy.primacy.if_due }}"
  become: true
  gather_facts: false
  ignore_unreachable: true
  tasks:
    - name: Name the hosts that do not answer SSH
      primacy.primacy.wait_for_ssh:
        is_probe: true
      register: check__ssh
      when: not hostvars[primacy_controller].check_is_repeated | default(false)

    - name: Refuse changes that the nodes cannot follow
      ansible.builtin.include_role:
        name: primacy
        tasks_from: compare_node
      when: check__ssh.answers | default(false) and 'db' in group_names
      vars:
        primacy__may_fail: true

    - name: Refuse features that the hosts' software rules out
      ansible.builtin.include_role:
        name: primacy
        tasks_from: compare_software
      when:
        - check__ssh.answers | default(false)
        - primacy_has_pacemaker or primacy_rotated_roles is truthy

    - name: Refuse what the poolers cannot follow
      ansible.builtin.include_role:
        name: pgpool
        tasks_from: compare
      when: check__ssh.answers | default(false)

- name: Compare the cluster with its partner
  hosts: "{{ groups | primacy.primacy.controller_host(check_may_be_skipped | default(false) | bool) | primacy.primacy.if_due }}"
  any_errors_fatal: true
  gather_facts: false
  vars_files: [vars/controller.yml]
  tasks:
    - name: Refuse a partner that does not fit
      ansible.builtin.include_role:
        name: partner
        tasks_from: check
      when: primacy_partner | default({}) is truthy and partner_found is not defined
