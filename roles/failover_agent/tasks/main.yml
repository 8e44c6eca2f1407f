---
# Installs:
#   /opt/failover-agent/releases/…, current     the agent, one directory per release
#   /usr/local/bin/failoverctl, failover-agent
#   /etc/failover-agent/agent.yml, gate.nft
#   /etc/primacy/tls/node.crt, node.key         the agent's certificate and key, for root alone
#   /etc/primacy/secrets                        passwords; the bootstrap token until the cluster exists
#   failover-gate.service                       closes the gate before the network starts
#   failover-agent.service
#   failover-drain.service                      drains a standby before the host shuts down
#   failover-migration.service                  runs only during `primacy migrate`
#
# Never stops the gate or touches PostgreSQL. A running agent is restarted at the end (restart.yml), unless failover_agent_restart is
# false; then the caller restarts the agents one at a time.
- name: Check the variables
  ansible.builtin.import_tasks: ../../primacy/tasks/check_variables.yml

- name: Compare a new node's collation versions with the cluster's
  ansible.builtin.include_tasks: compare_collations.yml
  when:
    - not primacy__has_data | default(true)
    - not update_accept_collations | default(false) | bool

- name: Build the agent
  ansible.builtin.import_tasks: build.yml

- name: Install the agent
  ansible.builtin.import_tasks: install.yml

- name: Set up the agent
  # Check mode issues no certificates, and has not set up a new host.
  when: not ansible_check_mode or failover_agent__links is not changed or '/etc/primacy/secrets' in primacy__found_paths
  block:
    - name: Configure the agent
      ansible.builtin.import_tasks: configure.yml

    - name: Close the gate, then start the agent
      ansible.builtin.import_tasks: start.yml

- name: Restart and verify the agent, or only check whether it needs a restart
  ansible.builtin.include_tasks: "{{ 'finish' if failover_agent_restart | bool else 'due' }}.yml"
