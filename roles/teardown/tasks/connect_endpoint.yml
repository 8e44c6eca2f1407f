---
- name: Delete the cluster's Instance Connect Endpoint
  ansible.builtin.command:
    chdir: "{{ role_path }}/../../src"
    argv: >-
      {{ [ansible_playbook_python, '-mprimacy.controller.connect_endpoint', 'delete', teardown_region, teardown_cluster, teardown_vpc_id]
      + teardown_own_subnets | map(attribute='id') | list }}
  register: teardown_connect
  changed_when: teardown_connect.rc == 0 and (teardown_connect.stdout | from_json).changed

# Its network interface blocks the deletion of its subnet and its security group.
- name: Wait until the Instance Connect Endpoint is deleted, which takes a few minutes
  ansible.builtin.command:
    chdir: "{{ role_path }}/../../src"
    argv: ["{{ ansible_playbook_python }}", -mprimacy.controller.connect_endpoint, state, "{{ teardown_region }}", "{{ item }}"]
  loop: "{{ (teardown_connect.stdout | from_json).awaited }}"
  register: teardown_connect_state
  changed_when: false
  failed_when: false
  until: >-
    (teardown_connect_state.rc == 0 and teardown_connect_state.stdout is match('$|delete-complete|delete-failed'))
    or teardown_connect_state.attempts >= 180
  retries: 180
  delay: 5

- name: Check that the Instance Connect Endpoint is deleted
  ansible.builtin.assert:
    that: item.rc == 0 and item.stdout is match('$|delete-complete')
    quiet: true
    fail_msg: >-
      ConnectEndpointNotDeleted: the Instance Connect Endpoint {{ item.item }} is {{ item.stdout or item.stderr_lines | last }}; expected
      delete-complete. The network was kept. HINT: run this playbook again.
  loop: "{{ teardown_connect_state.results }}"
  loop_control: {label: "{{ item.item }}"}
