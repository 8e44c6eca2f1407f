---
# Skipped if an agent is already installed: agents check the data themselves and never overwrite it.
- name: Check that the host has no PostgreSQL data or server
  ansible.builtin.assert:
    that:
      - adopt__found.data is none
      - adopt__found.servers | length == 0
    quiet: true
    fail_msg: >-
      DataDirectoryExists: {{ inventory_hostname }} has {{ adopt__found.data.path ~ ' with system identifier ' ~
      adopt__found.data.system_identifier if adopt__found.data else 'no data at ' ~ adopt__path }}
      {%- for server in adopt__found.servers %}, and a server for {{ server.data_dir }} is running as pid {{ server.pid }} under
      {{ server.unit or 'no unit' }}{% endfor %}. Nothing was changed. HINT: to build the cluster from this data, set
      postgresql_adopt_host: {{ inventory_hostname }} (docs/how-to/adopt-and-remove.md); otherwise move the data elsewhere.
  when: not adopt__found.agent
