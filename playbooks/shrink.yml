---
# Ends the nodes that are more than primacy_node_count asks for, one after the other. The primary hands over first; the
# data volumes stay. Asks for the nodes' names. Begun anew, it goes on with what is left.
#   ansible-playbook playbooks/shrink.yml -i inventory/NAME
#   … -e shrink_confirm=db4
- name: Learn what the region says
  ansible.builtin.import_playbook: internal/discover.yml

- name: Sort the nodes into those that stay and those that are too many
  hosts: db
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Put them into groups
      ansible.builtin.group_by:
        key: shrink_{{ 'surplus' if inventory_hostname in primacy_surplus else 'stays' }}
      changed_when: false

# Only what this play puts into the group shrink_leaves is ended: with --limit, too, nobody leaves unasked.
- name: Refuse what would leave no cluster, then ask
  hosts: shrink_stays:&up
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Look, refuse and ask
      ansible.builtin.include_role:
        name: scaling
        tasks_from: may_shrink
      when: primacy_surplus | length > 0

# All of them first: else one that leaves would hand over to the next.
- name: Let no node that leaves take over any more
  hosts: shrink_leaves:&up
  any_errors_fatal: true
  become: true
  gather_facts: false
  serial: 1
  tasks:
    - name: Let it stand back
      ansible.builtin.include_role:
        name: scaling
        tasks_from: nofailover
      when: not ansible_check_mode

- name: Take the nodes out of the cluster, one after the other
  hosts: shrink_leaves:&up
  any_errors_fatal: true
  become: true
  gather_facts: false
  serial: 1
  tasks:
    - name: Take the node out
      ansible.builtin.include_role:
        name: scaling
        tasks_from: leave_cluster
      when: not ansible_check_mode

- name: Terminate their machines
  hosts: shrink_leaves
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Terminate the machine
      ansible.builtin.include_role:
        name: scaling
        tasks_from: terminate_node

- name: Read the inventory again
  hosts: localhost
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Read the inventory again
      ansible.builtin.meta: refresh_inventory

# The other nodes' agents drop its slot, pg_hba.conf its right to replicate.
- name: Have the other nodes forget them
  ansible.builtin.import_playbook: hosts.yml

- name: Verify that clients can write
  ansible.builtin.import_playbook: prove.yml
