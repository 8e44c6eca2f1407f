---
argument_specs:
  main:
    short_description: Rolling restarts
    options:
      rolling_hosts: {type: str, required: true, description: "The group of the nodes that need the step."}
      rolling_role: {type: str, required: true, description: "The role that has the step."}
      rolling_tasks: {type: str, required: true, description: "The step's task file in that role."}
      rolling_stops_postgresql: {type: bool, description: "Switch over first, and wait for a healthy cluster."}
      rolling_last: {type: bool, description: "The standbys are done; do not skip the primary."}
      rolling_lose_unlogged_rows: {type: bool, description: "Accept a switchover that empties unlogged tables, in this run."}
