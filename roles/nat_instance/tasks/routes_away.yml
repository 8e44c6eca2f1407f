---
# Before this host stops. With no other NAT instance, its routes stay.
- name: Move the routes to another NAT instance
  when: nat_instance__substitute != ''
  vars:
    nat_instance__substitute: >-
      {{ groups['nat'] | intersect(groups['up']) | reject('equalto', inventory_hostname) | sort | first | default('') }}
  block:
    - name: Check that the other NAT instance forwards
      primacy.primacy.host_program:
        name: require_forwarding
        arguments: {host: "{{ nat_instance__substitute }}"}
      delegate_to: "{{ nat_instance__substitute or inventory_hostname }}"

    - name: Point the default routes to the other NAT instance
      primacy.primacy.controller:
        program: nat_routes
        step: away
        request:
          region: "{{ primacy_region }}"
          cluster: "{{ primacy_cluster }}"
          host: "{{ inventory_hostname }}"
          substitutes: ["{{ nat_instance__substitute }}"]
      delegate_to: localhost
      become: false
      register: nat_instance__moved
