---
# Takes failover_agent__wait: timeout_s, nodes (default: all), routed, and brief for a status without the fields that vary.
# After import_role, the status that met the condition is failover_agent__healthy.
- name: Wait until the cluster is healthy
  primacy.primacy.host_program:
    name: require_healthy
    arguments: "{{ failover_agent__wait | combine({'node': inventory_hostname}) }}"
  register: failover_agent__waited
  changed_when: false
  check_mode: false
