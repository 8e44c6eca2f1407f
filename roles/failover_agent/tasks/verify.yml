---
- name: Verify that the gate is loaded and the agent runs this release
  primacy.primacy.host_program:
    name: verify_agent
    arguments: {node: "{{ inventory_hostname }}", release: "{{ failover_agent__release_dir }}"}
  changed_when: false
