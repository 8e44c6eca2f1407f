---
pgpool__folder: /etc/primacy/pgpool
pgpool__run: /run/primacy-pgpool
pgpool__hba_file:
  path: "{{ pgpool__folder }}/pool_hba.conf"
  content: "{{ lookup('primacy.primacy.template', 'pool_hba.conf.j2') }}"
  group: pgpool
  mode: "0640"
pgpool__directory: {path: "{{ pgpool__folder }}", state: directory, group: pgpool, mode: "0750"}
pgpool__files:
  - "{{ pgpool__directory }}"
  - path: "{{ pgpool__folder }}/pgpool.conf"
    content: "{{ lookup('primacy.primacy.template', 'pgpool.conf.j2') }}"
    group: pgpool
    mode: "0640"
  - "{{ pgpool__hba_file }}"
  # Empty, so that no PCP command is accepted: the agents control failover.
  - {path: "{{ pgpool__folder }}/pcp.conf", content: "", group: pgpool, mode: "0640"}
  - path: "{{ pgpool__folder }}/metadata.nft"
    content: "{{ lookup('primacy.primacy.template', role_path ~ '/../pool_watch/templates/metadata.nft.j2',
      template_vars={'pool_watch__pooler': 'pgpool'}) }}"
  - path: /etc/systemd/system/primacy-pgpool.service
    content: "{{ lookup('primacy.primacy.template', 'primacy-pgpool.service.j2') }}"
# For the container only. It receives its certificate and key at startup.
pgpool__image_files:
  - path: /usr/local/bin/pgpool-container
    content: "{{ lookup('ansible.builtin.file', 'pgpool-container', rstrip=false) }}"
    mode: "0755"
  - {path: "{{ pgpool__folder }}/ca.crt", content: "{{ lookup('ansible.builtin.file', pgpool_server_ca) }}\n"}
  - {path: "{{ pgpool__folder }}/node.crt", link: "{{ pgpool__run }}/tls.crt"}
  - {path: "{{ pgpool__folder }}/node.key", link: "{{ pgpool__run }}/tls.key"}
pgpool__certificates:
  - path: "{{ pgpool__folder }}/ca.crt"
    content: "{{ lookup('ansible.builtin.file', pgpool_server_ca) }}\n"
  - path: "{{ pgpool__folder }}/node.crt"
    content: "{{ lookup('ansible.builtin.file', primacy_secrets_dir ~ '/poolers/' ~ inventory_hostname ~ '.crt') }}\n"
  - path: "{{ pgpool__folder }}/node.key"
    private_key: "{{ lookup('ansible.builtin.file', primacy_secrets_dir ~ '/poolers/' ~ inventory_hostname ~ '.key') }}"
    owner: pgpool
    group: pgpool
    mode: "0600"
# Every session connects to every configured server, so readers that would get no reads are left out.
pgpool__used_readers: >-
  {{ pgpool_readers if pgpool_split_roles | primacy.primacy.pgpool_splits(pgpool_settings) else [] }}
pgpool__readers: >-
  {%- set hosts = [] -%}
  {%- for reader in pgpool__used_readers -%}
  {{- hosts.append(reader.host | default(reader.vip)) -}}
  {%- endfor -%}
  {{ hosts }}
pgpool__packages: [pgpool2, nftables]
pgpool__mask: {path: /etc/systemd/system/pgpool2.service, link: /dev/null}
# The user is created last, and only for a suitable version.
pgpool__is_installed: "{{ pgpool__packages is subset(primacy__found_packages) and 'pgpool' in primacy__found_users }}"
pgpool__is_there: >-
  {{ pgpool__is_installed or pgpool__candidate.stdout is match('[0-9]') and pgpool__candidate.stdout is version('4.6', '>=') }}
# Earlier releases split every role's reads. Ending that restarts pgpool, so the inventory must choose.
pgpool__may_stop_splitting: "{{ pgpool_split_roles is none and pgpool_readers | length > 0 }}"
# The pools of an inventory that was lenient by default ignored a lower max_connections in postgresql_settings. Following it restarts
# pgpool too.
pgpool__may_shrink: >-
  {{ primacy_max_connections | default(postgresql_max_connections) | int < postgresql_max_connections | int
  and 'primacy_strict_inventory' not in hostvars[inventory_hostname] and 'primacy_pool_connections' not in hostvars[inventory_hostname] }}
