---
# A host on which an agent of ours was installed before is the agents' to judge: they overwrite nothing.
- name: Is the host free of data and servers?
  ansible.builtin.assert:
    that:
      - adopt__found.data is none
      - adopt__found.servers | length == 0
    quiet: true
    fail_msg: >-
      DataDirectoryExists: {{ inventory_hostname }} has
      {{ adopt__found.data.path ~ ' of the system ' ~ adopt__found.data.system_identifier if adopt__found.data
      else 'no data at ' ~ adopt__path }}
      {%- for server in adopt__found.servers %}, and a server with {{ server.data_dir }} runs there as pid {{ server.pid }} under
      {{ server.unit or 'no unit' }}{% endfor %}. Nothing was changed. HINT: to begin the cluster with it set
      postgresql_adopt_host: {{ inventory_hostname }} (docs/how-to/adopt-and-remove.md); otherwise move it away.
  when: not adopt__found.agent
