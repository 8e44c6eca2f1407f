---
- name: Check that no endpoint has the load balancer's service name
  ansible.builtin.assert:
    that: primacy_generation_endpoints | selectattr('name', 'equalto', preflight__service) | length == 0
    quiet: true
    fail_msg: >-
      EndpointTwice: primacy_endpoints has the name '{{ preflight__service }}', which a load balancer has in pg_service.conf. HINT:
      rename the endpoint.
  vars:
    preflight__service: "{{ 'writer-balancer' if preflight__side == 'writer' else 'balancer' }}"
