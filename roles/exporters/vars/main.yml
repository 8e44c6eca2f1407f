---
exporters__folder: /etc/primacy-exporters
exporters__certificate: "{{ primacy_secrets_dir }}/exporters/{{ inventory_hostname }}"
exporters__on_node: "{{ inventory_hostname in groups['db'] }}"
exporters__ports: "{{ {'node': 9100} | combine({'postgres': 9187} if exporters__on_node else {}) }}"
exporters__packages: "{{ exporters__ports | map('regex_replace', '.+', 'prometheus-\\g<0>-exporter') | list }}"
# Debian 12's exporters have neither client_allowed_sans nor the flags of the newer collectors.
exporters__are_recent: "{{ ansible_facts.distribution_major_version | int >= 13 }}"
exporters__web:
  cert_file: "{{ exporters__folder }}/host.crt"
  key_file: "{{ exporters__folder }}/host.key"
  client_ca_file: "{{ exporters__folder }}/ca.crt"
  client_auth_type: RequireAndVerifyClientCert
exporters__pool: {path: /var/lib/prometheus/node-exporter/pool.prom, link: /run/primacy-pool-watch/pool.prom}
exporters__updates: {path: /var/lib/prometheus/node-exporter/updates.prom, link: /var/lib/primacy-updates/updates.prom}
# On a database node, the monitor exports the metrics of pending updates and of the pooler.
exporters__links: >-
  {{ [] if exporters__on_node else [exporters__updates] + ([exporters__pool] if inventory_hostname in primacy_pool_hosts else []) }}
exporters__overrides: >-
  {%- set entries = [] -%}
  {%- for exporter in exporters__ports -%}
  {%- set directory = '/etc/systemd/system/prometheus-' ~ exporter ~ '-exporter.service.d' -%}
  {%- set text = lookup('primacy.primacy.template', 'override.conf.j2', template_vars={'exporter': exporter}) -%}
  {{- entries.extend([{'path': directory, 'state': 'directory'}, {'path': directory ~ '/60-primacy.conf', 'content': text}]) -}}
  {%- endfor -%}
  {{ entries }}
exporters__units: >-
  {%- set units = [] -%}
  {%- for name in exporters__packages -%}
  {{- units.append({'name': name, 'record': exporters__folder ~ '/.' ~ name ~ '.started-with',
  'reads': [exporters__folder ~ '/*', '/etc/systemd/system/' ~ name ~ '.service.d/60-primacy.conf']}) -}}
  {%- endfor -%}
  {{ units }}
