---
# The pooler's role passes its own name, which is also its user's, and the addresses that it connects to.
pool_watch__pooler: "{{ primacy_pooler }}"
pool_watch__writer: "{{ primacy_vip_writer }}"
pool_watch__readers: "{{ primacy_endpoints | selectattr('name', 'equalto', 'reader') | map(attribute='vip') | list }}"

pool_watch__program: /usr/local/lib/primacy/pool_watch.py
# A copy, because a pooler host may have no agent.
pool_watch__files: >-
  {{ [{'path': pool_watch__program | dirname, 'state': 'directory'}]
  + 'pool_watch.__main__' | primacy.primacy.host_program_files(pool_watch__program) }}
# The file may be missing if hosts.yml runs before provision.yml has generated it.
pool_watch__pauses: "{{ pool_watch_password_file != '' and pool_watch_password_file is file }}"
pool_watch__password: /etc/primacy/pool-watch.password
pool_watch__passwords:
  - "{{ {'path': pool_watch__password, 'state': 'absent'} if not pool_watch__pauses else {'path': pool_watch__password,
    'content': lookup('ansible.builtin.file', pool_watch_password_file) ~ '\n', 'owner': pool_watch__pooler, 'mode': '0600'} }}"
pool_watch__units:
  - path: /usr/local/bin/failover-pool-watch
    content: "{{ lookup('primacy.primacy.template', 'failover-pool-watch.j2') }}"
    mode: "0755"
  - path: /etc/systemd/system/primacy-pool-watch.service
    content: "{{ lookup('primacy.primacy.template', 'primacy-pool-watch.service.j2') }}"
