---
argument_specs:
  main:
    short_description: Monitor
    options:
      monitor_max_mib: {type: int, description: "Size limit of a node's load samples, on its root volume. Restarts the monitors."}
      monitor_thresholds: {type: dict, description: "Thresholds that replace the defaults, by the alert's name. Restarts the monitors."}
