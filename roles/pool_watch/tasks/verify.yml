---
- name: Inspect the pooler and the pool watch
  ansible.builtin.command:
    argv:
      - sh
      - -c
      - "{{ lookup('ansible.builtin.file', 'verify.sh') }}"
      - verify.sh
      - "{{ pool_watch__pooler }}"
      - "{{ primacy_pool_port }}"
  register: pool_watch__live
  changed_when: false
  failed_when: false

- name: Verify that the pooler is listening and the pool watch is running
  ansible.builtin.assert:
    that:
      - pool_watch__live.rc == 0
      - "'problem:' not in pool_watch__live.stdout"
    quiet: true
    fail_msg: >-
      PoolerNotAsAsked: on {{ inventory_hostname }}:
      {{ (pool_watch__live.stdout_lines | default([]) + pool_watch__live.stderr_lines | default([])) | join('; ') }}.
      HINT: check `journalctl -u primacy-{{ pool_watch__pooler }}` on that host. If another program holds the port, stop it, and run
      `systemctl restart primacy-{{ pool_watch__pooler }}`. Then repeat the command.
