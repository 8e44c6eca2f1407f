---
- name: Is the pooler one that exists?
  ansible.builtin.assert:
    that: preflight_pooler in ['pgpool', 'pgbouncer', 'none']
    quiet: true
    fail_msg: >-
      PoolerUnknown: primacy_pooler is '{{ preflight_pooler }}'; there are 'pgpool', 'pgbouncer' and 'none'.
      HINT: docs/how-to/pooling.md says which to take.

- name: Is the pooler's port free?
  ansible.builtin.assert:
    that: preflight_pooler == 'none' or preflight_pool_port | int not in preflight_other_ports | map('int')
    quiet: true
    fail_msg: >-
      PoolPortTaken: primacy_pool_port is {{ preflight_pool_port }}, which PostgreSQL, its replication or the agents use
      ({{ preflight_other_ports | join(', ') }}). HINT: leave it out for 9999.

- name: Does the pool's address lead to a pooler?
  ansible.builtin.assert:
    that: preflight_pooler != 'none' and groups['pool'] | default([]) | length == 0
    quiet: true
    fail_msg: >-
      PoolLeadsNowhere: the endpoint '{{ preflight_endpoints | selectattr('leads_to', 'defined')
      | selectattr('leads_to', 'equalto', 'pool') | map(attribute='name') | first }}' leads to poolers on database nodes, and {{
      'primacy_pooler is none' if preflight_pooler == 'none' else 'the hosts of the group pool have them' }}.
      HINT: leave primacy_vip_pool out, or have poolers on the nodes.
  when: >-
    preflight_endpoints | selectattr('leads_to', 'defined') | selectattr('leads_to', 'equalto', 'pool') | length > 0

# PostgreSQL keeps 10 for superusers; agents, backups and people need some, too.
- name: Do the pools fit into PostgreSQL's connections?
  ansible.builtin.assert:
    that: preflight_pool_connections | int in range(preflight_poolers | int, preflight_max_connections | int - 20 + 1)
    quiet: true
    fail_msg: >-
      PoolsDoNotFit: primacy_pool_connections is {{ preflight_pool_connections }}, expected {{ preflight_poolers }} (one for each
      pooler) to {{ preflight_max_connections | int - 20 }}: postgresql_max_connections is {{ preflight_max_connections }}, of
      which 20 are for superusers and agents. HINT: leave primacy_pool_connections out, or raise postgresql_max_connections.
  when: preflight_pooler != 'none'
