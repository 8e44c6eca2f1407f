---
monitor_max_mib: 1024
monitor_thresholds: {}
monitor_log_retention_days: 30
monitor_unfiltered_logs: false
