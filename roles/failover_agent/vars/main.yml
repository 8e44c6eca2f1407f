---
failover_agent__declared_mode: "{{ primacy_mode | default('', true) }}" # empty: quorum, but a running cluster stays strict
# The agent accepts only this value. The lease records the stack that is actually in control (roles/pacemaker).
failover_agent__stack: "{{ primacy_ha_stack | regex_replace('^(agents|pacemaker)$', 'pgpool') }}"

failover_agent__home: /opt/failover-agent
failover_agent__config: /etc/failover-agent/agent.yml
failover_agent__release_dir: "{{ failover_agent__home }}/releases/{{ failover_agent__wheel.release }}"
failover_agent__node_program: "{{ failover_agent__home }}/current/venv/bin/primacy-node"
failover_agent__mount_unit: "{{ postgresql_data_mount | regex_replace('^/', '') | replace('-', '\\x2d') | replace('/', '-') }}.mount"
# The answer of build_wheel.py: {release, wheel, constraints}.
failover_agent__wheel: "{{ failover_agent__built.result }}"
failover_agent__installer: "{{ lookup('ansible.builtin.file', 'install_release.sh') }}"
# The cached result of pip for this node's platform and these pip arguments.
failover_agent__packed: >-
  {{ failover_agent__wheel.wheel | dirname }}/{{ failover_agent__there.stdout_lines[1] }}-{{
  (failover_agent_pip_args | hash('sha256'))[:8] }}.tar.gz
# The first node of this platform that lacks the release.
failover_agent__first: >-
  {%- set alike = [] -%}
  {%- for name in ansible_play_hosts
  if hostvars[name].failover_agent__there.stdout | default('') == failover_agent__there.stdout -%}
  {{- alike.append(name) -}}
  {%- endfor -%}
  {{ alike | first }}
failover_agent__agent_config:
  cluster: "{{ primacy_cluster }}"
  node: "{{ inventory_hostname }}"
  mode: "{{ failover_agent__declared_mode or 'quorum' }}"
  stack: "{{ failover_agent__stack }}"
  profile: "{{ primacy_profile }}"
  timings: "{{ failover_agent_timings }}"
  liveness: "{{ failover_agent_liveness | combine({'ballast_bytes': failover_agent_ballast_bytes | int}) }}"
  leave_after_s: "{{ failover_agent_leave_after_s }}"
  fencing: >-
    {{ primacy_fencing | primacy.primacy.agent_keys | combine({'acl_id': primacy_fence_acl_id | default('')}
    if primacy_fencing.method | default('none') == 'isolate' else {}) }}
  lag_limit_bytes: "{{ failover_agent_lag_limit_bytes | int }}"
  priority: "{{ failover_agent_priority | int }}"
  nofailover: "{{ failover_agent_nofailover | bool }}"
  failsafe: "{{ primacy_failsafe | bool }}"
  relay: "{{ primacy_relay | bool }}"
  instance: "{{ primacy_instance }}"
  store:
    table: "{{ primacy_store_table }}"
    region: "{{ primacy_region }}"
    endpoint_url: "{{ primacy_endpoint_urls.dynamodb | default('') }}"
  ec2: "{{ failover_agent__ec2 | combine(failover_agent__way_out) }}"
  endpoints: "{{ failover_agent__endpoints }}"
  members: "{{ primacy_members }}"
  postgres:
    version: "{{ postgresql_version | int }}"
    bin_dir: "{{ postgresql_version | primacy.primacy.bin_dir }}"
    data_dir: "{{ postgresql_data_dir }}"
    config_file: /etc/primacy/postgresql/postgresql.conf
    agent_config_file: /etc/primacy/postgresql/agent.conf
    unit: primacy-postgresql.service
    user: postgres
    socket_dir: /run/postgresql
    port: "{{ postgresql_port | int }}"
    replication_port: "{{ failover_agent_replication_port | int }}"
  peers: >-
    {{ {'port': failover_agent_peer_port | int}
    | combine({'check_port': primacy_check_port | int} if primacy_check_port | int else {}) }}
  tls: >-
    {{ {'ca': '/etc/primacy/tls/ca.crt', 'cert': '/etc/primacy/tls/node.crt', 'key': '/etc/primacy/tls/node.key'}
    | combine({'replication_cert': '/etc/primacy/tls/replication.crt'} if primacy_replicates_by_certificate else {}) }}
  secrets:
    replication: /etc/primacy/secrets/replication
    rewind: /etc/primacy/secrets/rewind
    bootstrap_token: /etc/primacy/secrets/bootstrap-token
  state_dir: /var/lib/failover-agent
  run_dir: /run/failover-agent
failover_agent__ec2:
  region: "{{ primacy_region }}"
  endpoint_url: "{{ primacy_endpoint_urls.ec2 | default('') }}"
  route_table_ids: "{{ primacy_route_table_ids | sort }}"
# A key is omitted at its default: an agent rejects unknown keys, and a node may be rolled back to the previous release.
failover_agent__endpoints: >-
  {%- set found = [] -%}
  {%- for item in primacy_generation_endpoints | primacy.primacy.agent_keys -%}
  {{- found.append(item if item.leads_to | default('primary') != 'primary'
  else item | dict2items | rejectattr('key', 'equalto', 'leads_to') | items2dict) -}}
  {%- endfor -%}
  {{ found }}
failover_agent__way_out: >-
  {{ {} if primacy_egress == 'nat-instances' else {'way_out': primacy_egress} }}
failover_agent__archive: >-
  {{ ({'archive_accepts_repeats': true} if failover_agent_archive_accepts_repeats | bool else {})
  | combine({} if failover_agent_copies_from == 'primary' else {'copies_from': failover_agent_copies_from}) }}
failover_agent__unlogged: >-
  {{ {'lose_unlogged_rows': true} if primacy_lose_unlogged_rows | bool else {} }}
failover_agent__late: >-
  {{ {'replay_delay_min': postgresql_replay_delay_min | int} if postgresql_replay_delay_min | default(0) | int else {} }}
failover_agent__readers: >-
  {{ {'max_staleness_s': failover_agent_max_staleness_s | int} if failover_agent_max_staleness_s | int else {} }}
failover_agent__generations: >-
  {{ ({'generation': primacy_generation} if primacy_generation > 1 else {})
  | combine({'other_generation': primacy_other_generation} if primacy_other_hosts else {}) }}
failover_agent__partner: >-
  {{ {'partner': {'cluster': primacy_pair.cluster, 'region': primacy_pair.region, 'network': primacy_pair.network,
  'members': primacy_pair.members, 'witness': primacy_witness or none}} if primacy_pair | default({}) else {} }}
failover_agent__source: "{{ {'source': primacy_source.agent} if primacy_source | default({}) else {} }}"
failover_agent__source_ca: "{{ primacy_source.files if primacy_source | default({}) else [] }}"
# The rules are not loaded when they are written: that would close an open gate until the next lease renewal. The agent maintains the
# live table.
failover_agent__unit_files:
  - path: /etc/failover-agent/gate.nft
    content: "{{ '' if failover_agent__gate is skipped else failover_agent__gate.result }}\n"
    keep: "{{ failover_agent__gate is skipped }}"
    mode: "0600"
    validate: /usr/sbin/nft -c -f %s
  - path: /etc/systemd/system/failover-gate.service
    content: "{{ lookup('primacy.primacy.template', 'failover-gate.service.j2') }}"
  - path: /etc/systemd/system/failover-agent.service
    content: "{{ lookup('primacy.primacy.template', 'failover-agent.service.j2') }}"
failover_agent__helper_units:
  - path: /etc/systemd/system/failover-drain.service
    content: "{{ lookup('primacy.primacy.template', 'failover-drain.service.j2') }}"
  - path: /etc/systemd/system/failover-migration.service
    content: "{{ lookup('ansible.builtin.file', 'failover-migration.service') }}\n"
failover_agent__token: /etc/primacy/secrets/bootstrap-token
failover_agent__secrets:
  - {path: /etc/primacy/secrets, state: directory, mode: "0700"}
  - path: /etc/primacy/secrets/replication
    content: "{{ lookup('ansible.builtin.file', primacy_secrets_dir ~ '/passwords/replication') }}\n"
    mode: "0600"
  - path: /etc/primacy/secrets/rewind
    content: "{{ lookup('ansible.builtin.file', primacy_secrets_dir ~ '/passwords/rewind') }}\n"
    mode: "0600"
  - path: /etc/primacy/tls/node.crt
    content: "{{ lookup('ansible.builtin.file', primacy_secrets_dir ~ '/nodes/' ~ inventory_hostname ~ '.crt') }}\n"
  - path: /etc/primacy/tls/node.key
    private_key: "{{ lookup('ansible.builtin.file', primacy_secrets_dir ~ '/nodes/' ~ inventory_hostname ~ '.key') }}"
    mode: "0600"
# The system identifier that the token allows this node to adopt, or empty.
failover_agent__adopts: >-
  {{ primacy_bootstrap_token.split(' ')[1] if primacy_bootstrap_token is match('adopt ') else '' }}
failover_agent__healthy: "{{ failover_agent__waited.result }}"
failover_agent__mode_now: "{{ failover_agent__mode_before.result }}"
failover_agent__mode_of_clients: >-
  {{ failover_agent__mode_previous.result if primacy_builds_next_generation else failover_agent__mode_now }}
failover_agent__mode_wanted: >-
  {{ failover_agent__declared_mode or ('strict' if failover_agent__mode_of_clients == 'strict' else 'quorum') }}

failover_agent__server:
  bin_dir: "{{ postgresql_version | primacy.primacy.bin_dir }}"
  port: "{{ postgresql_port }}"
# As roles/primacy/tasks/compare_node.yml found them. A node that --limit excludes is taken to have data.
failover_agent__nodes_with_data: >-
  {%- set found = [] -%}
  {%- for name in groups['db'] | intersect(groups['up']) | sort if hostvars[name].primacy__has_data | default(true) -%}
  {{- found.append(name) -}}
  {%- endfor -%}
  {{- found -}}
