---
partner__own:
  cluster: "{{ primacy_cluster }}"
  region: "{{ primacy_region }}"
  partner: "{{ primacy_partner.cluster | default('') }}"
  generation: "{{ primacy_generation | int }}"
  network: "{{ primacy_vpc_cidr }}"
  vips: "{{ primacy_endpoints | map(attribute='vip') | list }}"
  nodes: "{{ primacy_node_count | int + primacy_replica_policy.max }}"
  equal:
    postgresql_version: "{{ postgresql_version | int | string }}"
    postgresql_port: "{{ postgresql_port | int | string }}"
    failover_agent_replication_port: "{{ failover_agent_replication_port | int | string }}"
    failover_agent_peer_port: "{{ failover_agent_peer_port | int | string }}"
    primacy_witness_region: "{{ primacy_witness_region }}"
  limits: "{{ {'max_connections': postgresql_max_connections} | combine(postgresql_settings | default({}, true)) }}"
  replication_auth: "{{ primacy_replication_auth }}"
  brings_data: >-
    {{ (postgresql_adopt_host or restore_cluster | default('')) is truthy and primacy_identifier_file is not file }}
  backup: >-
    {{ {'bucket': primacy_backup_bucket, 'stanza': primacy_stanza, 'kms_key': primacy_backup_kms_key} if primacy_backup | bool else none }}
  writer_name: "{{ primacy_writer_name }}"
  service_roles: >-
    {{ ['primacy_pgbouncer'] * (primacy_pooler == 'pgbouncer') + ['primacy_exporter'] * (primacy_has_exporters | bool)
    + primacy_pool_watch_roles | map(attribute='name') | list }}
  rotated_roles: "{{ primacy_rotated_roles | map(attribute='name') | list }}"
# This cluster's state in the pair when the run began (roles/primacy/tasks/compare_node.yml). Empty if no node answered.
partner__nodes: >-
  {{ groups['db'] | default([]) | map('extract', hostvars) | map(attribute='primacy__node.result', default='') | reject('eq', '')
  | list }}
partner__state: >-
  {{ partner__nodes | select | map(attribute='pair_state') | select | first | default('unattached' if partner__nodes else '') }}
partner__request:
  cluster: "{{ primacy_cluster }}"
  region: "{{ primacy_region }}"
  # The existing subnets and route tables that the inventory names.
  named: "{{ primacy_private_subnet_ids + primacy_shared_route_table_ids }}"
  directory: "{{ primacy_secrets_dir | expanduser | realpath }}"
  dry: "{{ ansible_check_mode }}"
  partner: "{{ primacy_partner }}"
  state: "{{ partner__state }}"
  upgrade: "{{ upgrade_pair_part | default('') }}"
  # Why the partner's region did not answer earlier in this run, which then does not ask again.
  silence: "{{ hostvars[primacy_controller].partner_found.silence | default('') }}"
partner__status: "{{ partner__read.stdout | from_json }}"
# A cluster that its partner has left need not be detached: that would make it a second writer (X6), and is impossible without data.
partner__has_ended: >-
  {{ partner__status.partner.state | default('detached') in ['unattached', 'detached'] or partner__status.partner.ended | default(false) }}
