---
# The start of apply_settings.yml and apply_roles.yml. It puts the nodes and poolers that answer into the group apply_reached, and the
# others into apply_behind. Each host that it has reached has its files in primacy__installed.
- name: Check the inventory
  ansible.builtin.import_playbook: check_inventory.yml
  vars: {check_takes_lock: true, check__skips_aws: true}

- name: Check that the cluster has been built
  hosts: "{{ groups | primacy.primacy.controller_host }}"
  any_errors_fatal: true
  gather_facts: false
  vars_files: [vars/controller.yml]
  tasks:
    - name: Refuse a cluster that has no database yet, or no longer
      ansible.builtin.assert:
        that: "'db' in groups and primacy_identifier_file is file and (primacy_secrets_dir ~ '/removed') is not file"
        quiet: true
        fail_msg: >-
          NeedsWholeApply: the cluster '{{ primacy_cluster }}' has not been built, or Primacy was removed from it. Nothing was changed.
          HINT: run `primacy apply` without --only.

- name: Start the read replicas
  ansible.builtin.import_playbook: start_replicas.yml
  vars: {replicas__may_be_silent: true}

- name: Find the hosts that answer
  hosts: ~^(db|pool)$
  become: true
  gather_facts: false
  ignore_unreachable: true
  tasks:
    - name: Wait for the hosts that were just started
      primacy.primacy.wait_for_ssh:
        gives_up: true
      register: apply__booted
      failed_when: false
      when: "'up' in group_names and check__ssh.is_booting | default(true)"

    - name: Group the hosts by whether they answer
      ansible.builtin.group_by:
        key: apply_{{ 'reached' if check__ssh.answers | default(false) or apply__booted.answers | default(false) else 'behind' }}
      changed_when: false

- name: Read what the hosts have installed
  hosts: "{{ 'apply_reached' | primacy.primacy.existing(groups) }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Refuse changes on a node that did not answer at the start
      ansible.builtin.include_role:
        name: primacy
        tasks_from: compare_node
      when: "'db' in group_names and primacy__has_data is not defined"

    - name: Read the installed configuration
      ansible.builtin.import_role: {name: primacy, tasks_from: read_settings}

- name: Stop if a host was lost
  ansible.builtin.import_playbook: stop_if_lost.yml
