---
failover_agent_source: "{{ role_path | dirname | dirname }}"
failover_agent_wheel_cache: "{{ lookup('ansible.builtin.env', 'XDG_CACHE_HOME') | default('~/.cache', true) | expanduser }}/primacy/wheels"
failover_agent_pip_args: ""
# false: the caller restarts the agents, one at a time (tasks/restart.yml).
failover_agent_restart: true
failover_agent_packages: [python3-venv, nftables, iproute2, conntrack, procps]

failover_agent_cluster: "{{ primacy_cluster }}"
failover_agent_node: "{{ inventory_hostname }}"
failover_agent_mode: "{{ primacy_mode | default('', true) }}" # empty: quorum, but a running cluster stays strict
# Older agents accept only this value. The lease records the stack that is actually in control (roles/pacemaker).
failover_agent_stack: "{{ ha_stack | regex_replace('^(agents|pacemaker)$', 'pgpool') }}"
failover_agent_profile: "{{ primacy_profile }}"
failover_agent_timings: {}
failover_agent_liveness: {}
failover_agent_ballast_bytes: 268435456
# {method: none | stop-instance | isolate, when_unanswered: promote | wait, timeout_s, undo: person | automatic}
failover_agent_fencing: "{{ primacy_fencing }}"
failover_agent_fence_acl_id: "{{ primacy_fence_acl_id | default('') }}" # the deny-all network ACL for method isolate
failover_agent_lag_limit_bytes: 16777216
failover_agent_max_staleness_s: 30
failover_agent_leave_after_s: 10 # an unreachable standby leaves the sync set after this time, or sooner if it blocks commits
failover_agent_priority: 0
failover_agent_nofailover: false
failover_agent_replay_delay_min: "{{ postgresql_replay_delay_min | default(0) }}"
failover_agent_failsafe: "{{ primacy_failsafe }}"
failover_agent_relay: "{{ primacy_relay }}"
failover_agent_archive_accepts_repeats: "{{ primacy_backup }}"
# Source for a node that needs a full copy: backup, primary, or quickest (whichever is faster).
failover_agent_copies_from: "{{ 'quickest' if primacy_backup | bool else 'primary' }}"
failover_agent_way_out: "{{ primacy_way_out }}"
failover_agent_instance: "{{ primacy_instance }}"
failover_agent_region: "{{ primacy_region }}"
failover_agent_store_table: "{{ primacy_store_table }}"
failover_agent_endpoint_urls: "{{ primacy_endpoint_urls }}"
failover_agent_route_table_ids: "{{ primacy_route_table_ids }}"
failover_agent_endpoints: "{{ primacy_generation_endpoints }}"
failover_agent_members: "{{ primacy_members }}"
failover_agent_secrets_dir: "{{ primacy_secrets_dir }}"
# Empty once the controller has recorded the cluster.
failover_agent_bootstrap_token: "{{ primacy_bootstrap_token }}"
failover_agent_watchdog_s: 60 # longer than a promotion (30 s) or a shutdown can block the decision loop

failover_agent_postgres_version: "{{ postgresql_version }}"
failover_agent_data_mount: "{{ postgresql_data_mount }}"
# The agent copies tablespaces in these directories. A missing directory stops neither the agent nor PostgreSQL.
failover_agent_writable_paths: "{{ postgresql_writable_paths | default([]) }}"
# Unless the inventory chooses the directory, it follows this role's mount point and version.
failover_agent_data_dir: >-
  {{ postgresql_data_dir if postgresql_data_dir != postgresql_data_mount | primacy.primacy.data_dir(postgresql_version)
  else failover_agent_data_mount | primacy.primacy.data_dir(failover_agent_postgres_version) }}
failover_agent_postgres_port: "{{ postgresql_port }}"
failover_agent_check_port: "{{ primacy_check_port }}"
