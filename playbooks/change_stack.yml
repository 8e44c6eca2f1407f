---
# Moves failover control of a healthy cluster between the agents and Pacemaker, according to primacy_ha_stack. PostgreSQL keeps running,
# but there is no failover during the change; an interrupted run resumes when you repeat it.
#   ansible-playbook primacy.primacy.change_stack -i inventory/NAME
- name: Allow primacy_ha_stack to differ from the running cluster
  hosts: localhost
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Disable the stack check for this run
      ansible.builtin.set_fact:
        check_stack_may_differ: true # not check_may_differ, which the user's -e would override

- name: Discover the cluster
  ansible.builtin.import_playbook: internal/discover.yml
  vars: {check__prefix: change_, discover_checks_ownership: true}

# A node that returned later would run Pacemaker with an outdated configuration.
- name: Require a healthy cluster
  ansible.builtin.import_playbook: internal/require_healthy.yml

- name: Return failover control to the agents, if primacy_ha_stack asks for it
  hosts: "db:&up{{ ':!read*' if groups['db'] | default([]) | select('match', 'read[0-9]') | list else '' }}" # without replicas
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Check that every node takes part in this run
      ansible.builtin.assert:
        that: primacy_node_hosts | difference(ansible_play_hosts) | length == 0
        quiet: true
        fail_msg: >-
          NodesMissing: {{ primacy_node_hosts | difference(ansible_play_hosts) | join(', ') }} would miss the change of stack. Nothing was
          changed. HINT: start these instances in EC2, and do not use --limit.
      run_once: true

    - name: Return failover control to the agents
      ansible.builtin.include_role:
        name: pacemaker
        tasks_from: leave
      when: not primacy_has_pacemaker

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

# Pacemaker needs IAM permissions, security group rules and, with two nodes, a quorum host.
- name: Create the AWS resources that the stack needs
  ansible.builtin.import_playbook: provision.yml
  vars: {playbook_is_imported: true}

- name: Configure the hosts, and hand failover control to Pacemaker if primacy_ha_stack asks for it
  ansible.builtin.import_playbook: hosts.yml
  vars: {playbook_is_imported: true}

- name: Verify that clients can write
  ansible.builtin.import_playbook: prove.yml
  vars: {playbook_is_imported: true}

- name: Update the exporters and Prometheus, including their certificates
  ansible.builtin.import_playbook: internal/prometheus.yml

- name: Hand the read replicas back to the autoscaler
  ansible.builtin.import_playbook: internal/release_replicas.yml

- name: Finish the run
  ansible.builtin.import_playbook: internal/finish.yml
