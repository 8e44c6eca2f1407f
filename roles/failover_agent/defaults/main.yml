---
failover_agent_source: "{{ role_path | dirname | dirname }}"
failover_agent_wheel_cache: "{{ lookup('ansible.builtin.env', 'XDG_CACHE_HOME') | default('~/.cache', true) | expanduser }}/primacy/wheels"
failover_agent_pip_args: ""
# false: the caller restarts the agents, one at a time (tasks/restart.yml).
failover_agent_restart: true
failover_agent_packages: [python3-venv, nftables, iproute2, conntrack, procps]

failover_agent_timings: {}
failover_agent_liveness: {}
failover_agent_ballast_bytes: 268435456
failover_agent_lag_limit_bytes: 16777216
failover_agent_max_staleness_s: 30
failover_agent_leave_after_s: 10 # an unreachable standby leaves the sync set after this time, or sooner if it blocks commits
failover_agent_priority: 0
failover_agent_nofailover: false
failover_agent_archive_accepts_repeats: "{{ primacy_backup }}"
# Source for a node that needs a full copy: backup, primary, or quickest (whichever is faster).
failover_agent_copies_from: "{{ 'quickest' if primacy_backup | bool else 'primary' }}"
failover_agent_watchdog_s: 60 # longer than a promotion (30 s) or a shutdown can block the decision loop
