---
argument_specs:
  main:
    short_description: Updates
    options:
      update_packages:
        type: str
        choices: [all, security, none]
        description: Which package updates `update.yml` installs. With `none`, it only applies settings and restarts.
      update_exclude:
        type: list
        elements: str
        description: Packages that keep their version, by name or pattern, in addition to those that you hold.
      update_reboot: {type: bool, description: "Reboot hosts where that is due."}
      update_skip_hosts: {type: list, elements: str, description: "Hosts or groups that `update.yml` leaves alone, such as `app`."}
      update_pooler_wait_s: {type: int, description: "How long a pooler's clients have to disconnect before it stops."}
      update_without_standby:
        type: bool
        description: Accept the outage of a single node, or blocked commits with two nodes in `strict` mode.
      update_accept_collations: {type: bool, description: "Continue although an update or a new node changes a collation version."}
      update_accept_plugins: {type: bool, description: "Continue although the new minor version cannot use a logical slot's output plugin."}
      update_lose_unlogged_rows:
        type: bool
        description:
          - Go on although the switchover empties unlogged tables. Pass it with `-e`, for one run.
          - Read by every playbook that switches over.
      update_lose_logical_slots:
        type: bool
        description:
          - Go on although the switchover loses logical replication slots.
          - Read by every playbook that switches over, and by `replace`, `maintain` and `rotate`.
