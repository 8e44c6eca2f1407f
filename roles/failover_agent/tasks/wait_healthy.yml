---
# Takes failover_agent__wait: timeout_s, nodes (default: all) and routed.
# After import_role, the status that met the condition is failover_agent__healthy.
- name: Wait until the cluster is healthy
  ansible.builtin.command:
    argv: "{{ failover_agent__wait | primacy.primacy.wait_command }}"
  register: failover_agent__waited
  changed_when: false
  failed_when: false
  check_mode: false

- name: Fail unless the cluster is healthy
  ansible.builtin.assert:
    that: failover_agent__problem == ''
    quiet: true
    fail_msg: >-
      ClusterNotWhole: the cluster is not healthy, as seen from {{ inventory_hostname }}: {{ failover_agent__problem }}.
      HINT: run `primacy status`, then `primacy explain --node {{ inventory_hostname }}`. Then repeat the command.
  vars:
    failover_agent__problem: "{{ failover_agent__waited | primacy.primacy.health_problem }}"
