---
# Runs on a node that is about to leave. It stays a member, but is never promoted and commits do not wait for it, so an interruption does
# not affect the other nodes. site.yml makes it a full member again.
- name: Set nofailover in the agent's configuration
  ansible.builtin.lineinfile:
    path: /etc/failover-agent/agent.yml
    regexp: "^nofailover:"
    line: "nofailover: true"
    mode: "0600"

- name: Restart the agent
  ansible.builtin.systemd_service:
    name: failover-agent.service
    state: restarted

- name: Wait until the agent sees the primary again
  ansible.builtin.include_role:
    name: failover_agent
    tasks_from: wait_healthy
  vars:
    failover_agent__wait: {timeout_s: 90, nodes: []}
