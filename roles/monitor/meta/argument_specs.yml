---
argument_specs:
  main:
    short_description: Monitor
    options:
      monitor_max_mib: {type: int, description: ["Size limit of a node's load samples, on its root volume.", Restarts the monitors.]}
      monitor_thresholds: {type: dict, description: ["Thresholds that replace the defaults, by the alert's name.", Restarts the monitors.]}
      monitor_log_retention_days:
        type: int
        choices: [1, 3, 5, 7, 14, 30, 60, 90, 120, 150, 180, 365, 400, 545, 731, 1096, 1827, 2192, 2557, 2922, 3288, 3653]
        description: How long CloudWatch keeps the logs. Lowering it deletes older events.
      monitor_unfiltered_logs:
        type: bool
        description:
          - Send the logs to CloudWatch as they are, with the rows, literals and passwords that they quote.
          - Restarts the monitors.
