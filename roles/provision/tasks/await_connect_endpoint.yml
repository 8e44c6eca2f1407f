---
- name: Wait for the Instance Connect Endpoint, which takes a few minutes
  primacy.primacy.controller:
    program: connect_endpoint
    step: state
    request:
      region: "{{ primacy_region }}"
      id: "{{ provision_awaited }}"
  register: provision_connect_state
  failed_when: false
  until: >-
    provision_connect_state.result | default('') is match('create-complete|create-failed|delete-')
    or provision_connect_state.attempts >= 180
  retries: 180
  delay: 5

- name: Check that the Instance Connect Endpoint is ready
  ansible.builtin.assert:
    that: provision_connect_state.result | default('') is match('create-complete')
    quiet: true
    fail_msg: >-
      ConnectEndpointNotReady: the Instance Connect Endpoint {{ provision_awaited }} is
      {{ provision_connect_state.result | default('') or provision_connect_state.msg | default('not listed') }}; expected
      create-complete. Without it, SSH cannot reach the hosts. HINT: repeat the command. It keeps waiting, or replaces the cluster's
      failed endpoint with one in another subnet.
