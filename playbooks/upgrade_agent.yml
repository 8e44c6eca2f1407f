---
# Brings the release of this repository to the agents of a running cluster and touches nothing else: standbys first, the
# holder last, no failover. Refuses a cluster that is not whole, and stops at the first node that is not well again.
#   ansible-playbook playbooks/upgrade_agent.yml -i inventory/NAME
- name: Learn what the region says
  ansible.builtin.import_playbook: internal/discover.yml

- name: Refuse a cluster that is not whole
  ansible.builtin.import_playbook: internal/require_healthy.yml

- name: Upgrade the agents
  ansible.builtin.import_playbook: internal/agents.yml

- name: Say which version runs where
  hosts: db:&up
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Ask every agent
      ansible.builtin.command: failoverctl status --json
      register: upgrade_status
      changed_when: false
      check_mode: false

    - name: Say which version runs where
      ansible.builtin.debug:
        msg: "{{ inventory_hostname }} runs {{ (upgrade_status.stdout | from_json).version }}"
