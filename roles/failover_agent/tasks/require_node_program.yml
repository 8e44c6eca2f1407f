---
# For a playbook that needs primacy-node only after it has changed something. It may add `failover_agent__other_remedy`.
- name: Look for primacy-node
  ansible.builtin.stat:
    path: "{{ failover_agent__home }}/current/venv/bin/primacy-node"
    get_checksum: false
  register: failover_agent__node_program

- name: Refuse a node of an earlier release
  ansible.builtin.assert:
    that: failover_agent__node_program.stat.exists | default(true)
    quiet: true
    fail_msg: >-
      ReleaseMissing: {{ inventory_hostname }} has an earlier release of Primacy. Nothing was changed. HINT: run `primacy apply`, then
      repeat the command. An unfinished major upgrade, or one with a standby held back, needs the release that began it.{{
      ' ' ~ failover_agent__other_remedy if failover_agent__other_remedy is defined else '' }}
