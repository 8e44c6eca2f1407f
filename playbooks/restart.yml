---
# Restarts PostgreSQL on the nodes of a healthy cluster, one at a time: the standbys, then the primary after a switchover. It writes no
# settings and installs nothing.
#   ansible-playbook primacy.primacy.restart -i inventory/NAME [--check]
#   … -e restart_nodes=db2
- name: Discover the cluster
  ansible.builtin.import_playbook: internal/discover.yml
  vars: {check__prefix: restart_}

- name: Require a healthy cluster
  ansible.builtin.import_playbook: internal/require_healthy.yml

- name: Choose the nodes to restart
  hosts: db:&up
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Check that the nodes can restart
      ansible.builtin.include_role: {name: update, tasks_from: may_restart}
      vars:
        update__restarting: "{{ restart_nodes | default(ansible_play_hosts_all) | primacy.primacy.names }}"

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

- name: Restart PostgreSQL
  ansible.builtin.import_playbook: internal/rolling.yml
  vars:
    rolling_hosts: update_restarting
    rolling_role: update
    rolling_tasks: restart

- name: Hand the read replicas back to the autoscaler
  ansible.builtin.import_playbook: internal/release_replicas.yml

- name: Finish the run
  ansible.builtin.import_playbook: internal/finish.yml
