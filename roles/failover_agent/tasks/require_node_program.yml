---
# For a playbook that needs primacy-node only after it has changed something. It may add `failover_agent__other_remedy`.
- name: Refuse a node of an earlier release
  primacy.primacy.host_program:
    name: require_node_program
    arguments:
      node: "{{ inventory_hostname }}"
      path: "{{ failover_agent__node_program }}"
      other_remedy: "{{ failover_agent__other_remedy | default('') }}"
  changed_when: false
  check_mode: false
