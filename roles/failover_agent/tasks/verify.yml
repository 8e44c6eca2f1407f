---
- name: Inspect the gate and the agent
  ansible.builtin.command:
    argv:
      - sh
      - -c
      - "{{ lookup('ansible.builtin.file', 'verify.sh') }}"
      - verify.sh
      - "{{ failover_agent__release_dir }}"
  register: failover_agent__live
  changed_when: false
  failed_when: false

- name: Verify that the gate is loaded and the agent runs this release
  ansible.builtin.assert:
    that:
      - failover_agent__live.rc == 0
      - "'problem:' not in failover_agent__live.stdout"
    quiet: true
    fail_msg: >-
      AgentNotAsAsked: on {{ inventory_hostname }}: {{ failover_agent__live.stdout_lines | default([]) | join('; ') }}
      {{ failover_agent__live.stderr | default('') }}. HINT: check `journalctl -u failover-agent` on that node.
