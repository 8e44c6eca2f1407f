---
- name: Check that no endpoint has the load balancer's service name
  ansible.builtin.assert:
    that: preflight_endpoints | selectattr('name', 'equalto', 'balancer') | length == 0
    quiet: true
    fail_msg: >-
      EndpointTwice: primacy_endpoints has the name 'balancer', which primacy_reader_balancer uses in pg_service.conf. HINT: rename the
      endpoint.
