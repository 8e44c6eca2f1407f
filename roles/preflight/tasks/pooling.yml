---
- name: Check primacy_pooler
  ansible.builtin.assert:
    that: primacy_pooler in ['pgpool', 'pgbouncer', 'none']
    quiet: true
    fail_msg: >-
      PoolerUnknown: primacy_pooler is '{{ primacy_pooler }}'; expected 'pgpool', 'pgbouncer' or 'none'. HINT: docs/how-to/pooling.md
      compares them.

- name: Check that the pooler's port is free
  ansible.builtin.assert:
    that: primacy_pooler == 'none' or primacy_pool_port | int not in preflight__other_ports | map('int')
    quiet: true
    fail_msg: >-
      PoolPortTaken: primacy_pool_port is {{ primacy_pool_port }}, which is used by SSH, PostgreSQL, replication or the agents
      ({{ preflight__other_ports | join(', ') }}). HINT: remove the setting to use 9999.

- name: Check that the pool endpoint has poolers to route to
  ansible.builtin.assert:
    that: primacy_pooler != 'none' and groups['pool'] | default([]) | length == 0
    quiet: true
    fail_msg: >-
      PoolLeadsNowhere: the endpoint '{{ primacy_generation_endpoints | selectattr('target', 'defined')
      | selectattr('target', 'equalto', 'pool') | map(attribute='name') | first }}' routes to poolers on the database nodes,
      but {{ 'primacy_pooler is none' if
      primacy_pooler == 'none' else 'the poolers run on the hosts of the group pool' }}. HINT: remove primacy_vip_pool, or run the
      poolers on the nodes.
  when: >-
    primacy_generation_endpoints | selectattr('target', 'defined') | selectattr('target', 'equalto', 'pool') | length > 0

# PostgreSQL reserves 10 connections for superusers; agents, backups and operators need some as well.
- name: Check that the pools fit within max_connections
  ansible.builtin.assert:
    that: primacy_pool_connections | int in range(preflight__poolers | int, preflight__limit | int - 20 + 1)
    quiet: true
    fail_msg: >-
      PoolsDoNotFit: primacy_pool_connections is {{ primacy_pool_connections }}, expected {{ preflight__poolers }} (one per pooler) to
      {{ primacy_max_connections | int - 20 }}: max_connections is {{ primacy_max_connections }}, of which 20 are reserved
      for superusers and agents. HINT: remove primacy_pool_connections, or raise postgresql_max_connections or its override in
      postgresql_settings.
  when: primacy_pooler != 'none'
  vars:
    # A lenient inventory may run with pools that exceed a lower limit in postgresql_settings.
    preflight__limit: >-
      {{ primacy_max_connections if primacy_strict_inventory | default(primacy_defaults.primacy_strict_inventory) | bool
      else [primacy_max_connections | int, preflight__declared | int] | max }}
    preflight__declared: "{{ postgresql_max_connections | default(primacy_defaults.postgresql_max_connections) }}"

- name: Warn of pools that exceed a lower limit in postgresql_settings
  ansible.builtin.debug:
    msg: >-
      PoolsDoNotFit: the poolers may open {{ primacy_pool_connections }} connections, but postgresql_settings lowers max_connections to
      {{ primacy_max_connections }}, so PostgreSQL may refuse clients under load. HINT: set primacy_pool_connections to at most
      {{ primacy_max_connections | int - 20 }}, which restarts pgpool-II.
  when: primacy_pooler != 'none' and primacy_pool_connections | int > primacy_max_connections | int - 20

- name: Warn of settings that work differently through the pooler
  ansible.builtin.debug:
    msg: "{{ preflight__pooler_warnings }}"
  when: primacy_pooler != 'none' and preflight__pooler_warnings | length > 0
  vars:
    preflight__pooler_warnings: >-
      {{ postgresql_hba_entries | default([]) | primacy.primacy.pooler_hba_warnings(primacy_pooler)
      + (preflight__pgpool_warnings if primacy_pooler == 'pgpool' else []) }}
    preflight__pgpool_warnings: >-
      {{ pgpool_settings | default({}) | primacy.primacy.pgpool_warnings(postgresql_settings | default({}), preflight__pgpool_splits) }}
    preflight__pgpool_splits: >-
      {{ preflight__readers | length > 0
      and pgpool_split_roles | default([], true) | primacy.primacy.pgpool_splits(pgpool_settings | default({})) }}
    preflight__readers: "{{ pgpool_readers | default(primacy_generation_endpoints | selectattr('name', 'equalto', 'reader') | list) }}"
