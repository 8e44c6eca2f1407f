---
rotation__is_on: "{{ primacy_rotated_roles | length > 0 }}"
rotation__state: "{{ 'file' if rotation__is_on else 'absent' }}"
rotation__settings: >-
  {%- set port = postgresql_port | default(5432) | int -%}
  {%- set found = {'roles': [], 'endpoints': [{'name': 'primary', 'host': primacy_private_ip, 'port': port}], 'standbys': []} -%}
  {%- for role in primacy_rotated_roles -%}
  {{- found.roles.append({'name': role.name, 'logins': role.logins, 'rotate_days': role.rotate_days,
  'secret': 'primacy/' ~ primacy_cluster ~ '/roles/' ~ role.name}
  | combine({'partner_secret': 'primacy/' ~ primacy_pair.cluster ~ '/roles/' ~ role.name}
  if role.name in primacy_pair.rotated_roles | default([]) else {})) -}}
  {%- endfor -%}
  {%- for endpoint in primacy_endpoints + primacy_pool_services if endpoint.leads_to | default('primary') != 'primary' -%}
  {%- for host in endpoint.vip.split(',') -%}
  {{- found.endpoints.append({'name': endpoint.name, 'host': host, 'port': endpoint.port | int}) -}}
  {%- endfor -%}
  {%- endfor -%}
  {%- for name in primacy_node_hosts if not hostvars[name].postgresql_replay_delay_min | default(0) | int -%}
  {{- found.standbys.append(name) -}}
  {%- endfor -%}
  {{ found | combine({'region': primacy_region, 'endpoint_url': primacy_endpoint_urls.secretsmanager | default('', true),
  'postgres_port': port}, {'partner_region': primacy_pair.region,
  'partner_endpoint_url': primacy_endpoint_urls.partner_secretsmanager | default('', true)} if primacy_pair else {}) }}
