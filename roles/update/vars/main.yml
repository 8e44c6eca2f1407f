---
update__excluded: "{{ update_exclude | primacy.primacy.names }}"
update__skipped: "{{ update_skip_hosts | primacy.primacy.names }}"
update__is_node: "{{ inventory_hostname in groups['db'] }}"
update__request:
  check: "{{ ansible_check_mode }}"
  packages: "{{ update_packages }}"
  exclude: "{{ update__excluded }}"
  reboot: "{{ update_reboot | bool }}"
  postgres: >-
    {{ {'bin_dir': postgresql_version | primacy.primacy.bin_dir, 'port': postgresql_port | int}
    if update__is_node else none }}
  alone: "{{ groups['db' if update__is_node else primacy_role] | length == 1 }}"
  pool_port: "{{ primacy_pool_port | int }}"
  pool_wait_s: "{{ update_pooler_wait_s | int }}"
  accept_collations: "{{ update_accept_collations | bool }}"
  lower: "{{ update__lower | default(false) }}"
update__result: "{{ update__ran.result }}"

# For tasks/consent.yml.
update__only_warns: "{{ ansible_check_mode and not check_is_strict | default(false) | bool }}"
update__keeps_serving: >-
  {{ update_without_standby | bool or not (update__found.due or update__found.lower)
  or primacy_node_hosts | length > (2 if primacy_mode | default('') == 'strict' else 1) }}
update__lost: >-
  {{ (update__slots.stdout | from_json).members | map(attribute='lost_logical_slots', default=[]) | flatten | unique
  if update__slots.rc | default(1) == 0 else [] }}
update__objections: "{{ ([] if update__keeps_serving else [update__no_standby]) + ([update__slots_lost] if update__lost else []) }}"
update__no_standby: >-
  NoStandby: {{ inventory_hostname ~ ' is the only node, so the database is unavailable' if primacy_node_hosts | length == 1 else
  'in strict mode with two nodes, commits wait' }} while PostgreSQL or a host restarts. Nothing was installed or restarted. HINT: add a
  node (primacy_node_count), or accept the outage with -e update_without_standby=true.
update__slots_lost: >-
  LogicalSlotsLost: the switchover would lose the logical replication slots {{ update__lost | join(', ') }}, whose consumers would have
  to resynchronize. Nothing was installed or restarted. HINT: from PostgreSQL 17 on, create them with failover = true. Or accept the
  loss with -e update_lose_logical_slots=true.
