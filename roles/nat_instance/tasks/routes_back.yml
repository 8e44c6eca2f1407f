---
- name: Check that this NAT instance forwards again
  primacy.primacy.host_program:
    name: require_forwarding
    arguments: {host: "{{ inventory_hostname }}", has_booted: true}

- name: Point the default routes to this NAT instance
  primacy.primacy.controller:
    program: nat_routes
    step: back
    request:
      region: "{{ primacy_region }}"
      cluster: "{{ primacy_cluster }}"
      host: "{{ inventory_hostname }}"
      moved: "{{ nat_instance__moved.result.changed | default([]) }}"
  delegate_to: localhost
  become: false
