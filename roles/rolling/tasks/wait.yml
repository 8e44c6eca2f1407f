---
- name: Wait for nodes that are copying data
  ansible.builtin.include_role:
    name: failover_agent
    tasks_from: await_copies
  when: rolling_stops_postgresql

- name: Wait until the cluster is healthy
  ansible.builtin.include_role:
    name: failover_agent
    tasks_from: wait_healthy
  vars:
    failover_agent__wait: {timeout_s: 600}
  when: rolling_stops_postgresql
