---
pool_watch__folder: /usr/local/lib/primacy
# Only the modules that the watch imports. They are copied because a pooler host may have no agent.
pool_watch__sources:
  - failover_agent/__init__.py
  - failover_agent/adapters/__init__.py
  - failover_agent/adapters/linux/__init__.py
  - failover_agent/adapters/linux/certificates.py
  - failover_agent/adapters/linux/netlink.py
  - failover_agent/adapters/linux/sockets.py
  - failover_agent/pool_watch/__init__.py
  - failover_agent/pool_watch/__main__.py
  - failover_agent/pool_watch/login.py
  - failover_agent/pool_watch/pause.py
  - failover_agent/pool_watch/pooler.py
  - failover_agent/pool_watch/server.py
  - failover_agent/pool_watch/silence.py
  - failover_agent/pool_watch/waiting.py
  - failover_agent/pool_watch/watch.py
pool_watch__files: >-
  {%- set entries = [] -%}
  {%- for folder in pool_watch__sources | map('dirname') | unique | sort -%}
  {{- entries.append({'path': pool_watch__folder ~ '/' ~ folder, 'state': 'directory'}) -}}
  {%- endfor -%}
  {%- for source in pool_watch__sources -%}
  {{- entries.append({'path': pool_watch__folder ~ '/' ~ source,
  'content': lookup('ansible.builtin.file', role_path ~ '/../../src/' ~ source, rstrip=false)}) -}}
  {%- endfor -%}
  {{ entries }}
# The file may be missing if hosts.yml runs before provision.yml has generated it.
pool_watch__pauses: "{{ pool_watch_password_file != '' and pool_watch_password_file is file }}"
pool_watch__password: /etc/primacy/pool-watch.password
pool_watch__passwords:
  - "{{ {'path': pool_watch__password, 'state': 'absent'} if not pool_watch__pauses else {'path': pool_watch__password,
    'content': lookup('ansible.builtin.file', pool_watch_password_file) ~ '\n', 'owner': pool_watch_pooler, 'mode': '0600'} }}"
pool_watch__units:
  - path: /usr/local/bin/failover-pool-watch
    content: "{{ lookup('ansible.builtin.template', 'failover-pool-watch.j2') }}"
    mode: "0755"
  - path: /etc/systemd/system/primacy-pool-watch.service
    content: "{{ lookup('ansible.builtin.template', 'primacy-pool-watch.service.j2') }}"
