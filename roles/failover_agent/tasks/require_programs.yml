---
# For what runs primacy-node without installing the release first. 0.4.0 lacks it.
- name: Look for primacy-node
  ansible.builtin.stat:
    path: /opt/failover-agent/current/venv/bin/primacy-node
    get_attributes: false
    get_checksum: false
    get_mime: false
  register: failover_agent__programs

- name: Check that the node has primacy-node
  ansible.builtin.assert:
    that: failover_agent__programs.stat.exists
    quiet: true
    fail_msg: >-
      ReleaseMissing: {{ inventory_hostname }} has an earlier release of Primacy, or none. HINT: run `primacy apply`, then repeat the
      command.
