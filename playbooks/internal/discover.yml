---
- name: Look at the inventory
  ansible.builtin.import_playbook: check_inventory.yml

- name: Learn what the region says
  hosts: localhost
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Is there a cluster to work on?
      ansible.builtin.assert:
        that: (primacy_secrets_dir ~ '/removed') is not file
        quiet: true
        fail_msg: >-
          ClusterRemoved: {{ primacy_secrets_dir }}/removed says: {{ lookup('ansible.builtin.file',
          primacy_secrets_dir ~ '/removed', errors='ignore') | default('', true) }} The agents would find no lease and shut
          what serves now. HINT: to begin again with its data, remove this file and `system-identifier` beside it and set
          postgresql_adopt_host.

    # What host_vars say of a node is known only now that it is there.
    - name: Refuse standbys that replay late where nobody could take over
      ansible.builtin.include_role:
        name: preflight
        tasks_from: late_replay
      when: >-
        groups['db'] | default([]) | map('extract', hostvars, 'postgresql_replay_delay_min') | select('defined') | list | length > 0

    - name: Which tables carry clients' traffic?
      amazon.aws.ec2_vpc_route_table_info:
        region: "{{ primacy_region }}"
        filters:
          tag:primacy:cluster: "{{ primacy_cluster }}"
          tag:primacy:table: private
      register: hosts_tables
      when: provision_route_table_ids is not defined

    - name: Which do so in a VPC that was there already?
      ansible.builtin.include_role:
        name: provision
        tasks_from: named_tables
      when: provision_route_table_ids is not defined and primacy_vpc_id | default('') != ''

    - name: Know all of them
      ansible.builtin.set_fact:
        provision_route_table_ids: >-
          {{ (hosts_tables.route_tables | map(attribute='id') | list + provision_named_table_ids | default([])) | unique | sort }}
      when: provision_route_table_ids is not defined

    - name: Which network ACL lets nothing pass?
      amazon.aws.ec2_vpc_nacl_info:
        region: "{{ primacy_region }}"
        filters:
          tag:primacy:cluster: "{{ primacy_cluster }}"
          tag:primacy:acl: fence
      register: hosts_fence_acls
      when: primacy_fencing.method | default('none') == 'isolate'

    - name: Know it
      ansible.builtin.set_fact:
        provision_fence_acl_id: "{{ hosts_fence_acls.nacls | map(attribute='nacl_id') | first | default('') }}"
      when: primacy_fencing.method | default('none') == 'isolate'

    - name: Is there anything to set up?
      ansible.builtin.assert:
        that:
          - hosts_nodes | length > 0
          - provision_route_table_ids | length > 0
        quiet: true
        fail_msg: >-
          NoMachines: the inventory has {{ hosts_nodes | length }} running database nodes and
          {{ provision_route_table_ids | length }} private route tables of the cluster '{{ primacy_cluster }}'.
          HINT: run playbooks/provision.yml first, and look whether AWS_ENDPOINT_URL and the region are right.
      vars:
        hosts_nodes: "{{ groups['db'] | default([]) | intersect(groups['up'] | default([])) }}"

    - name: Name the members that are stopped
      ansible.builtin.debug:
        msg: >-
          {{ hosts_away | join(', ') }}: stopped, left as they are. They stay members.
          HINT: start them in EC2 and run this again.
      when: hosts_away | length > 0
      vars:
        hosts_away: "{{ groups['all'] | difference(groups['up'] | default([]) + ['localhost']) | sort }}"
