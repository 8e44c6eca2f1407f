---
# Removes the nodes beyond primacy_node_count and surplus read replicas one at a time, after a switchover if one is primary, and terminates
# their instances but keeps the data volumes. It asks for the nodes' names first, and an interrupted run resumes when you repeat it.
#   ansible-playbook primacy.primacy.shrink -i inventory/NAME
#   … -e shrink_confirm=db4
- name: Discover the cluster
  ansible.builtin.import_playbook: internal/discover.yml
  vars: {check__prefix: shrink_, check_is_destructive: true}

- name: Find the surplus nodes
  hosts: db
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Group the nodes into remaining and surplus
      ansible.builtin.group_by:
        key: shrink_{{ 'surplus' if inventory_hostname in primacy_surplus else 'stays' }}
      changed_when: false

    - name: Check what the switchover loses
      ansible.builtin.include_role: {name: rolling, tasks_from: losses, apply: {become: true}}
      when: inventory_hostname in primacy_surplus and inventory_hostname in groups['up'] | default([])

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

# Only nodes that this play adds to shrink_leaves are removed, so --limit cannot bypass the confirmation.
- name: Check the remaining nodes, and ask for confirmation
  hosts: "{{ 'shrink_stays:&up' | primacy.primacy.existing(groups) }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Check that the cluster can shrink
      ansible.builtin.include_role:
        name: scaling
        tasks_from: may_shrink
      when: primacy_surplus | length > 0

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

- name: Silence Prometheus's alerts about the leaving nodes
  hosts: "{{ 'mon:&up' | primacy.primacy.existing(groups) }}"
  any_errors_fatal: true
  gather_facts: false
  ignore_unreachable: true
  tasks:
    - name: Add a silence, if Alertmanager answers
      any_errors_fatal: false # it would override ignore_unreachable
      ansible.builtin.command:
        argv: [amtool, silence, add, --alertmanager.url=http://127.0.0.1:9093, --duration=30m, --comment=shrink.yml, "{{ shrink_nodes }}"]
      register: shrink_silence
      changed_when: shrink_silence.rc == 0
      failed_when: false
      when: primacy_has_prometheus and 'shrink_leaves' in groups
      vars:
        shrink_nodes: node=~"{{ groups['shrink_leaves'] | join('|') }}"

# They remain members until the other nodes are reconfigured, minutes after their end.
- name: Silence the monitors' alerts about the leaving nodes
  hosts: db:&up
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Name the leaving nodes
      ansible.builtin.copy:
        content: "{{ groups['shrink_leaves'] | join(' ') }}\n"
        dest: /run/primacy-leaving-nodes
        mode: "0644"
      when: "'shrink_leaves' in groups"

    - name: Start the 30 minutes of silence, also in a repeated run
      ansible.builtin.file:
        path: /run/primacy-leaving-nodes
        state: touch
        mode: "0644"
      when: "'shrink_leaves' in groups"

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

- name: Send no new readers to the leaving nodes
  hosts: localhost
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Deregister the nodes from the load balancers
      ansible.builtin.include_role:
        name: provision
        tasks_from: balancer
      loop: "{{ primacy_balancers }}"
      loop_control: {loop_var: provision__side}
      when: "'shrink_leaves' in groups"
      vars:
        provision__balancer: "{{ ['deregister'] + groups['shrink_leaves'] | map('extract', hostvars, ['primacy_instance', 'id']) | list }}"

# Mark all of them first; otherwise one leaving node could switch over to the next.
- name: Exclude the leaving nodes from failover
  hosts: "{{ 'shrink_leaves:&up' | primacy.primacy.existing(groups) }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  serial: 1
  pre_tasks:
    - name: Stop if a host was lost
      ansible.builtin.import_tasks: internal/tasks/stop_if_lost.yml
  tasks:
    - name: Set nofailover on the node
      ansible.builtin.include_role:
        name: scaling
        tasks_from: nofailover
      when: not ansible_check_mode

- name: Remove the nodes from the cluster, one at a time
  hosts: "{{ 'shrink_leaves:&up' | primacy.primacy.existing(groups) }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  serial: 1
  pre_tasks:
    - name: Stop if a host was lost
      ansible.builtin.import_tasks: internal/tasks/stop_if_lost.yml
  tasks:
    - name: Remove the node from the cluster
      ansible.builtin.include_role:
        name: scaling
        tasks_from: leave_cluster
      when: not ansible_check_mode

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

- name: Terminate the instances of the removed nodes
  hosts: "{{ 'shrink_leaves' | primacy.primacy.existing(groups) }}"
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Terminate the instance
      ansible.builtin.include_role:
        name: scaling
        tasks_from: terminate_node

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

- name: Refresh the inventory
  hosts: localhost
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Refresh the inventory
      ansible.builtin.meta: refresh_inventory

# The remaining agents drop the replication slots, and pg_hba.conf loses the replication entries. A dry run has removed no node, so
# `primacy shrink --dry-run` skips these steps.
- name: Reconfigure the remaining hosts
  ansible.builtin.import_playbook: hosts.yml
  vars: {playbook_is_imported: true}
  tags: after_removal

- name: Verify that clients can write
  ansible.builtin.import_playbook: prove.yml
  vars: {playbook_is_imported: true}
  tags: after_removal

- name: Update Prometheus's targets
  ansible.builtin.import_playbook: internal/prometheus.yml
  tags: after_removal

- name: Hand the read replicas back to the autoscaler
  ansible.builtin.import_playbook: internal/release_replicas.yml

- name: Finish the run
  ansible.builtin.import_playbook: internal/finish.yml
