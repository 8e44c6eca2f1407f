---
pool_watch__folder: /usr/local/lib/primacy
# Only the modules that the watch imports. They are copied because a pooler host may have no agent.
pool_watch__sources:
  - primacy/__init__.py
  - primacy/hosts/__init__.py
  - primacy/common/__init__.py
  - primacy/common/certificates.py
  - primacy/common/netlink.py
  - primacy/common/sockets.py
  - primacy/hosts/pool_watch/__init__.py
  - primacy/hosts/pool_watch/__main__.py
  - primacy/hosts/pool_watch/login.py
  - primacy/hosts/pool_watch/pause.py
  - primacy/hosts/pool_watch/pooler.py
  - primacy/hosts/pool_watch/server.py
  - primacy/hosts/pool_watch/silence.py
  - primacy/hosts/pool_watch/waiting.py
  - primacy/hosts/pool_watch/watch.py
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
