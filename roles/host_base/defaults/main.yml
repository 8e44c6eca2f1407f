---
host_base_packages: [ca-certificates, procps, iproute2]
# The Amazon Time Sync Service (EC2 User Guide, "Set the time reference on your EC2 instance").
# Empty: the clock is managed elsewhere, and chrony is not installed.
host_base_time_servers: [169.254.169.123]
host_base_journal_max: 500M
host_base_sysctls:
  # Detect a dead peer within 60 + 3 × 10 s, even for programs without their own keepalive timings. This is also below the 350 s after
  # which EC2 drops an idle connection.
  net.ipv4.tcp_keepalive_time: 60
  net.ipv4.tcp_keepalive_intvl: 10
  net.ipv4.tcp_keepalive_probes: 3
  # With unacknowledged data, give up after 13 s instead of 15 minutes.
  net.ipv4.tcp_retries2: 5
  net.ipv4.tcp_slow_start_after_idle: 0
  net.core.somaxconn: 4096
# Units that would suspend the host or restart services automatically.
host_base_masked_units:
  - sleep.target
  - suspend.target
  - hibernate.target
  - hybrid-sleep.target
  - suspend-then-hibernate.target
  - apt-daily.timer
  - apt-daily-upgrade.timer
  - unattended-upgrades.service
