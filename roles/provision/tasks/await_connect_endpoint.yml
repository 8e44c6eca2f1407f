---
- name: Wait for the Instance Connect Endpoint, which takes a few minutes
  ansible.builtin.command:
    chdir: "{{ role_path }}/../../src"
    argv: "{{ [ansible_playbook_python, '-mprimacy.controller.connect_endpoint', 'state', provision_region, provision_awaited] }}"
  register: provision_connect_state
  changed_when: false
  failed_when: false
  until: provision_connect_state.stdout is match('create-complete|create-failed|delete-') or provision_connect_state.attempts >= 180
  retries: 180
  delay: 5

- name: Check that the Instance Connect Endpoint is ready
  ansible.builtin.assert:
    that: provision_connect_state.stdout is match('create-complete')
    quiet: true
    fail_msg: >-
      ConnectEndpointNotReady: the Instance Connect Endpoint {{ provision_awaited }} is
      {{ provision_connect_state.stdout or provision_connect_state.stderr_lines | last | default('not listed') }}; expected
      create-complete. Without it, SSH cannot reach the hosts. HINT: run this playbook again. It keeps waiting, or replaces the cluster's
      failed endpoint with one in another subnet.
