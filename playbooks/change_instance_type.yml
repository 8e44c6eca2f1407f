---
# Gives running machines the instance types of primacy_instance_types, one machine at a time: the standbys, then the
# primary after a switchover, then NAT instances and application hosts. Refuses a cluster that is not whole, and stops at
# the first machine that is not well again. Begun anew, it goes on with those that are left.
#   ansible-playbook playbooks/change_instance_type.yml -i inventory/NAME
- name: Learn what the region says
  ansible.builtin.import_playbook: internal/discover.yml

- name: Refuse a cluster that is not whole
  ansible.builtin.import_playbook: internal/require_healthy.yml

- name: Sort the machines by what has to be done
  hosts: up
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Is there another node that can take over meanwhile?
      ansible.builtin.assert:
        that: not type_differs or primacy_role != 'db' or groups['db'] | length > 1 or change_without_standby | default(false) | bool
        quiet: true
        fail_msg: >-
          NoStandby: {{ inventory_hostname }} is the only node; nobody serves while its machine is stopped. Nothing was changed.
          HINT: add a node (primacy_node_count), or accept the outage with -e change_without_standby=true.

    - name: Put them into groups
      ansible.builtin.group_by:
        key: type_{{ 'same' if not type_differs else 'db' if primacy_role == 'db' else 'other' }}
      changed_when: false
  vars:
    type_differs: "{{ ec2_instance_type != primacy_instance_types[primacy_role] | default(ec2_instance_type) }}"

- name: Change the database nodes
  ansible.builtin.import_playbook: internal/rolling.yml
  vars:
    rolling_hosts: type_db
    rolling_role: scaling
    rolling_tasks: change_node_type

- name: Change NAT instances and application hosts, one after the other
  hosts: type_other
  any_errors_fatal: true
  become: true
  gather_facts: false
  serial: 1
  tasks:
    - name: Change the machine's type
      ansible.builtin.include_role:
        name: scaling
        tasks_from: change_type
      when: not ansible_check_mode
