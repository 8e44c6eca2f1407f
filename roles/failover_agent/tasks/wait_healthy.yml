---
# Takes failover_agent__wait: timeout_s, nodes (default: all) and routed.
# After import_role, the status that met the condition is in failover_agent__wait_result.stdout.
- name: Wait until the cluster is healthy
  ansible.builtin.command:
    argv: >-
      {{ ['failoverctl', 'wait', '--json', '--timeout', failover_agent__wait.timeout_s | string]
      + (failover_agent__wait.nodes | map('regex_replace', '^', '--node=') | list if 'nodes' in failover_agent__wait else ['--healthy'])
      + (['--routed'] if 'routed' in failover_agent__wait else []) }}
  register: failover_agent__waited
  changed_when: false
  failed_when: false
  check_mode: false

- name: Wait on a node whose release has no failoverctl wait
  ansible.builtin.command:
    argv:
      - python3
      - -c
      - "{{ lookup('ansible.builtin.file', role_path ~ '/../../src/primacy/hosts/healthy.py') }}"
      - "{{ ({'nodes': none, 'routed': false} | combine(failover_agent__wait)) | to_json }}"
    expand_argument_vars: false
  register: failover_agent__waited_old
  changed_when: false
  failed_when: false
  check_mode: false
  when: failover_agent__waited.rc == 2

- name: Fail unless the cluster is healthy
  ansible.builtin.assert:
    that: failover_agent__wait_result.rc == 0
    quiet: true
    fail_msg: >-
      ClusterNotWhole: the cluster is not healthy, as seen from {{ inventory_hostname }}:
      {{ (failover_agent__wait_result.stdout | default('{}', true) | from_json).value | default(failover_agent__wait_result.stderr) }}.
      HINT: run `failoverctl status` there, then `failoverctl explain`. Then run this playbook again.
