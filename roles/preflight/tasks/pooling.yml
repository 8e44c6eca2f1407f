---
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
