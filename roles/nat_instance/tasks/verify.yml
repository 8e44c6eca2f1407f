---
- name: Verify that the host forwards and masquerades
  primacy.primacy.host_program:
    name: require_forwarding
    arguments: {host: "{{ inventory_hostname }}"}
  changed_when: false
