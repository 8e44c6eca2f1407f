---
- name: Close the gate now and at every boot
  ansible.builtin.systemd_service:
    name: failover-gate.service
    enabled: true
    state: started
    daemon_reload: "{{ failover_agent__units is changed }}"
  when: not (ansible_check_mode and failover_agent__units is changed)

- name: Enable and start the agent
  ansible.builtin.systemd_service:
    name: failover-agent.service
    enabled: true
    state: started
  register: failover_agent__started
  when: not (ansible_check_mode and failover_agent__units is changed)
