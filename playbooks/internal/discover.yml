---
- name: Check the inventory
  ansible.builtin.import_playbook: check_inventory.yml
  vars: {check_takes_lock: true}

- name: Check who owns the resources, if the playbook provisions later
  ansible.builtin.import_playbook: ownership.yml
  when: discover_checks_ownership | default(false)

- name: Start the read replicas
  ansible.builtin.import_playbook: start_replicas.yml

- name: Discover the cluster
  hosts: "{{ groups | primacy.primacy.controller_host(check_may_be_skipped | default(false) | bool) | primacy.primacy.if_due }}"
  any_errors_fatal: true
  gather_facts: false
  vars_files: [vars/controller.yml]
  tasks:
    - name: Check that Primacy has not been removed from the cluster
      ansible.builtin.assert:
        that: (primacy_secrets_dir ~ '/removed') is not file
        quiet: true
        fail_msg: >-
          ClusterRemoved: {{ primacy_secrets_dir }}/removed says: {{ lookup('ansible.builtin.file', primacy_secrets_dir ~ '/removed',
          errors='ignore') | default('', true) }} New agents would find no lease and cut off the running server. HINT: to build a new
          cluster from its data, delete this file and `system-identifier` next to it, and set postgresql_adopt_host.

    - name: Record the partner, or its removal
      ansible.builtin.include_role:
        name: partner
        tasks_from: record
      when: primacy_is_paired and inventory_hostname == 'localhost' # ending a pair changes AWS

    # A node's host_vars are only known once the node exists.
    - name: Check the delayed standbys
      ansible.builtin.include_role:
        name: preflight
        tasks_from: late_replay
      when: >-
        groups['db'] | default([]) | map('extract', hostvars, 'postgresql_replay_delay_min') | select('defined') | list | length > 0

    - name: Look up the private route tables and the fencing network ACL
      primacy.primacy.controller:
        program: survey
        step: discover
        request:
          region: "{{ primacy_region }}"
          cluster: "{{ primacy_cluster | string }}"
          isolates: "{{ primacy_fencing.method | default('none') == 'isolate' }}"
      register: hosts_found
      check_mode: false
      when: provision_route_table_ids is not defined or primacy_fencing.method | default('none') == 'isolate'

    - name: Look up the route tables of an existing VPC
      ansible.builtin.include_role:
        name: provision
        tasks_from: named_tables
      when: provision_route_table_ids is not defined and primacy_vpc_id | default('') != ''

    - name: Record the route tables for the virtual IPs, and the fencing network ACL
      ansible.builtin.set_fact:
        provision_route_table_ids: >-
          {{ provision_route_table_ids
          | default((hosts_found.result.route_table_ids + provision_named_table_ids | default([])) | unique | sort) }}
        provision_fence_acl_id: "{{ hosts_found.result.fence_acl_id }}"
      when: hosts_found is not skipped

    - name: Check that the cluster has been provisioned
      ansible.builtin.assert:
        that:
          - hosts_nodes | length > 0
          - provision_route_table_ids | length > 0
        quiet: true
        fail_msg: >-
          NoMachines: found {{ hosts_nodes | length }} running database nodes and {{ provision_route_table_ids | length }} private route
          tables for the cluster '{{ primacy_cluster }}'. HINT: after `primacy stop`, run `primacy start`. Otherwise run
          `primacy apply` first, and check AWS_ENDPOINT_URL and the region.
      vars:
        hosts_nodes: "{{ groups['db'] | default([]) | intersect(groups['up'] | default([])) }}"

    - name: Report stopped instances
      ansible.builtin.debug:
        msg: >-
          Skipping stopped instances, which remain members: {{ hosts_away | join(', ') }}. HINT: start them in EC2 and repeat
          the command.
      when: hosts_away | length > 0
      vars:
        hosts_away: >-
          {{ groups['all'] | difference(groups['up'] | default([]) + groups['db_retired'] | default([]) + ['localhost'])
          | difference(groups['avoided'] | default([])) | sort }}

    - name: Report the instances in avoided zones
      ansible.builtin.debug:
        msg: >-
          Skipping the instances in {{ primacy_avoided_azs | join(', ') }}: {{ groups['avoided'] | sort | join(', ') }}. HINT: when the
          zone is back, remove it from primacy_avoid_azs, and run `primacy apply`.
      when: groups['avoided'] | default([]) | length > 0

# A zone may be avoided while its nodes work. The primary must not miss a change, such as a new member.
- name: Check that the primary is in a usable zone
  hosts: "{{ ('db:&up' if groups['avoided'] | default([]) | intersect(groups['db'] | default([])) else '!all') | primacy.primacy.if_due }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Read the cluster's status
      ansible.builtin.command: failoverctl status --json
      register: hosts_status
      changed_when: false
      failed_when: false # a new node has no agent
      ignore_unreachable: true # and may still be booting
      any_errors_fatal: false # it would override ignore_unreachable
      check_mode: false

    - name: Refuse to skip the primary
      ansible.builtin.assert:
        that: hosts_holder not in groups['avoided']
        quiet: true
        fail_msg: >-
          PrimaryAvoided: {{ hosts_holder }} holds the lease, but its zone is in primacy_avoid_azs, so this playbook would skip it. HINT: if
          it serves, run `primacy switchover --to {{ inventory_hostname }} --yes`. Otherwise see docs/how-to/runbook.md#no-primary.
      when: hosts_status.stdout | default('') is match('[{]')
      vars:
        hosts_holder: "{{ (hosts_status.stdout | from_json).holder | default('') }}"

- name: Stop if a host was lost
  ansible.builtin.import_playbook: stop_if_lost.yml
