---
# Imported first by the playbooks that work node by node.
- name: Require a healthy cluster
  hosts: db:&up
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Wait for the read replicas
      ansible.builtin.include_role: {name: failover_agent, tasks_from: await_replicas}

    # An agent on a busy host may not have heard from every node yet.
    - name: Require one primary and streaming standbys
      ansible.builtin.include_role:
        name: failover_agent
        tasks_from: wait_healthy
      vars:
        failover_agent__wait: {timeout_s: 15}

- name: Stop if a host was lost
  ansible.builtin.import_playbook: stop_if_lost.yml
