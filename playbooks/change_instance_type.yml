---
# Applies primacy_instance_types to a healthy cluster, one instance at a time: the standbys, the primary after a switchover, then NAT
# instances and application hosts. It stops at the first instance that does not recover, and resumes when you repeat it.
#   ansible-playbook primacy.primacy.change_instance_type -i inventory/NAME
#   … -e change_without_standby=true    accept the outage of a single node
- name: Discover the cluster
  ansible.builtin.import_playbook: internal/discover.yml
  vars: {check__prefix: change_}

- name: Require a healthy cluster
  ansible.builtin.import_playbook: internal/require_healthy.yml

- name: Find the instances whose type differs
  hosts: up
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Check that a standby can take over during the change
      ansible.builtin.assert:
        that: not type_differs or primacy_role != 'db' or primacy_node_hosts | length > 1 or change_without_standby | default(false) | bool
        quiet: true
        fail_msg: >-
          NoStandby: {{ inventory_hostname }} is the only node, so the database is unavailable while its instance is stopped. Nothing was
          changed. HINT: add a node (primacy_node_count), or accept the outage with --accept-outage (-e change_without_standby=true).

    - name: Refuse to stop a node on instance store
      ansible.builtin.assert:
        that: not type_differs or (ec2_tags | default({}))['primacy:storage'] | default('') != 'instance-store'
        quiet: true
        fail_msg: >-
          StopWouldErase: {{ inventory_hostname }} has its data on instance store, which a stop would erase. Nothing was changed. HINT: run
          `primacy resize`, which replaces such nodes.

    - name: Group the instances by the change they need
      ansible.builtin.group_by:
        key: type_{{ 'same' if not type_differs else 'db' if primacy_role == 'db' else 'other' }}
      changed_when: false
  vars:
    type_differs: "{{ ec2_instance_type != primacy_instance_types[primacy_role] | default(ec2_instance_type) }}"

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

- name: Check the new instance types
  hosts: "{{ '~^type_(db|other)$' | primacy.primacy.existing(groups) }}"
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Refuse a change of architecture
      ansible.builtin.include_role:
        name: scaling
        tasks_from: check_architecture

    - name: Refuse a type with too little memory
      ansible.builtin.include_role: {name: scaling, tasks_from: check_memory}
      when: primacy_role == 'db'

    - name: Check what the switchover loses
      ansible.builtin.include_role: {name: rolling, tasks_from: losses, apply: {become: true}}
      when: primacy_role == 'db'

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

- name: Resize the database nodes
  ansible.builtin.import_playbook: internal/rolling.yml
  vars:
    rolling_hosts: type_db
    rolling_role: scaling
    rolling_tasks: change_node_type

# Neither the agents nor site.yml undo a move that a playbook has made.
- name: Move back the routes that an interrupted run has left on another NAT instance
  hosts: "{{ 'type_same:&nat' | primacy.primacy.existing(groups) }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Move the routes back
      ansible.builtin.include_role: {name: nat_instance, tasks_from: routes_back}
      when: groups['nat'] | length > 1 and not ansible_check_mode

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

- name: Resize NAT instances and application hosts, one at a time
  hosts: "{{ 'type_other' | primacy.primacy.existing(groups) }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  serial: 1
  pre_tasks:
    - name: Stop if a host was lost
      ansible.builtin.import_tasks: internal/tasks/stop_if_lost.yml
  tasks:
    - name: Change the instance type
      ansible.builtin.include_role:
        name: scaling
        tasks_from: "{{ 'change_nat_type' if primacy_role == 'nat' else 'change_type' }}"
      when: not ansible_check_mode

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

- name: Hand the read replicas back to the autoscaler
  ansible.builtin.import_playbook: internal/release_replicas.yml

- name: Finish the run
  ansible.builtin.import_playbook: internal/finish.yml
