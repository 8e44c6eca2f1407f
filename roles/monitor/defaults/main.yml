---
monitor_max_mib: 1024
monitor_thresholds: {}
