---
# Runs on a node that is to leave. It goes on as a member that commits do not wait for and that never takes over, so an end
# in between costs the others nothing; site.yml makes it a full member again.
- name: Have it never take over, and commits not wait for it
  ansible.builtin.lineinfile:
    path: /etc/failover-agent/agent.yml
    regexp: "^nofailover:"
    line: "nofailover: true"
    mode: "0600"

- name: Let its agent know
  ansible.builtin.systemd_service:
    name: failover-agent.service
    state: restarted

- name: Wait until the agent sees the primary again
  ansible.builtin.include_role:
    name: failover_agent
    tasks_from: wait_healthy
  vars:
    failover_agent__wait: {timeout_s: 90, nodes: []}
