---
# Nodes that report themselves as primary, in the generation with the clients; another node's view may be out of date.
teardown_primaries: >-
  {%- set found = [] -%}
  {%- for name in ansible_play_hosts_all -%}
  {%- set told = (hostvars[name].teardown_status | default({})).stdout | default('', true) -%}
  {%- set cluster = told | from_json if told is match('[{]') else {'members': []} -%}
  {%- if cluster.members | selectattr('name', 'equalto', name) | selectattr('state', 'equalto', 'running')
  and cluster.clients | default(true) -%}
  {{- found.append(name) -}}
  {%- endif -%}
  {%- endfor -%}
  {{ found }}
teardown_result: "{{ (teardown_snapshot.stdout | default('', true) or '{}') | from_json }}"
teardown_clients_script: "{{ lookup('ansible.builtin.file', 'clients.sh') }}"
# From the role ownership.
teardown_found: "{{ ownership_found.result.resources }}"
teardown_ours: "{{ teardown_found | selectattr('standing', 'equalto', 'ours') }}"
teardown__volumes: "{{ teardown_data_volumes | primacy.primacy.names }}"
